// Says what the continuous backup can restore. Only the member that ships the log knows that, so its report counts.

import { count, duration, moment, span } from './units.js';

/** A lag that exceeds --backup-max-lag by more seconds is not normal. */
const LONG_LAG = 10;

function restorable(backup) {
  if (!backup.end_revision) return { Restorable: 'nothing yet', Revisions: '–' };
  // Nothing is uploaded while nothing changes, so the newest file can be old and still have everything.
  const end = backup.lag_seconds ? moment(backup.end_time) : 'now';
  return {
    Restorable: `from ${moment(backup.start_time)} until ${end}`,
    Revisions: `${count(backup.start_revision)} to ${count(backup.end_revision)}`,
  };
}

function judge(backup) {
  if (backup.error_cause) return ['problem', `The backup is failing (${backup.error_cause}).`];
  if (backup.other_lines) {
    return ['problem', 'The bucket has another history with the ID of this cluster, so a restore must choose. See "ferroctl backup list".'];
  }
  if (!backup.end_revision) return ['warning', 'The current window is shown when its full backup is complete and checked.'];
  if (backup.lag_seconds > LONG_LAG + (backup.max_lag_seconds ?? 0)) return ['warning', `The writes of the last ${span(backup.lag_seconds)} are not in the bucket.`];
  return ['good', 'The backup is up to date.'];
}

/** Returns a level (`good`, `warning` or `problem`), a sentence, and facts by name; `null` if no member has `--backup-url`. */
export function continuousBackup(cluster) {
  const enabled = cluster.members.filter(({ report }) => report?.continuous_backup);
  if (!enabled.length) return null;
  // A former leader may not know yet that it was replaced.
  const [shipper] = enabled.filter(({ report }) => report.continuous_backup.is_shipping).sort((a, b) => b.report.term - a.report.term);
  if (!shipper) {
    const text = 'No member that answers ships the log. That needs a leader, and --backup-url on all members.';
    return { level: 'problem', text, facts: {} };
  }
  const backup = shipper.report.continuous_backup;
  const ago = (time) => `${span(cluster.time - time)} ago`;
  const [level, text] = judge(backup);
  const facts = {
    'Shipped by': cluster.name(shipper.id),
    ...restorable(backup),
    Lag: backup.lag_seconds ? duration(backup.lag_seconds * 1e6) : 'none',
    'Full backup': backup.full_time ? ago(backup.full_time) : 'none',
    Gaps: backup.gaps ? `${count(backup.gaps)} since this member started` : 'none',
    Checked: backup.checked_time ? ago(backup.checked_time) : 'not yet',
    'Damage found': backup.defects ? `${count(backup.defects)} since this member started; earlier moments may be lost` : 'none',
    'Last error': backup.error ? `${ago(backup.error_time)}${backup.error_cause ? '' : ', over now'}: ${backup.error}` : 'none',
  };
  return { level, text, facts };
}

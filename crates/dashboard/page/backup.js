// Says what the continuous backup can restore. Only the member that ships the log knows that, so its report counts.

import { count, duration, moment, span } from './units.js';

function restorable(backup) {
  if (!backup.end_revision) return { Restorable: 'nothing yet', Revisions: '–' };
  // Nothing is uploaded while nothing changes, so the newest file can be old and still have everything.
  const end = backup.lag_seconds ? moment(backup.end_time) : 'now';
  return {
    Restorable: `from ${moment(backup.start_time)} until ${end}`,
    Revisions: `${count(backup.start_revision)} to ${count(backup.end_revision)}`,
  };
}

/** Returns facts by name; `null` if no member ships the log. */
export function continuousBackup(cluster) {
  // A former leader may not know yet that it was replaced.
  const [shipper] = cluster.members.filter(({ report }) => report?.continuous_backup?.is_shipping).sort((a, b) => b.report.term - a.report.term);
  if (!shipper) return null;
  const backup = shipper.report.continuous_backup;
  const ago = (time) => `${span(cluster.time - time)} ago`;
  return {
    'Shipped by': cluster.name(shipper.id),
    ...restorable(backup),
    Lag: backup.lag_seconds ? duration(backup.lag_seconds * 1e6) : 'none',
    'Full backup': backup.full_time ? ago(backup.full_time) : 'none',
    Gaps: backup.gaps ? `${count(backup.gaps)} since this member started` : 'none',
    Checked: backup.checked_time ? ago(backup.checked_time) : 'not yet',
    'Damage found': backup.defects ? `${count(backup.defects)} since this member started; earlier moments may be lost` : 'none',
    'Last error': backup.error ? `${ago(backup.error_time)}${backup.error_cause ? '' : ', over now'}: ${backup.error}` : 'none',
  };
}

// Says in a sentence what fails or is slow, and what to do about it.

import { apply, commit, queued, refused, replicate, sync } from './cluster.js';
import { count, counted, duration } from './units.js';

/** The sentence is about so many seconds. */
const SECONDS = 600;
/** Refusals come before their possible causes, so they must not hide those for long. */
const REFUSAL_SECONDS = 60;

// Limits for the 99th percentile, in microseconds. A disk that needs longer for a sync, and a link that needs longer for a round trip, are
// what clients notice first.
const SLOW_SYNC = 20_000;
const SLOW_LINK = 50_000;
const SLOW_APPLY = 20_000;
const SLOW_COMMIT = 50_000;
const SLOW_TURN = 500_000;
/** Committed entries that wait. */
const LONG_QUEUE = 1000;
/** Shares of a quota. New keys are refused just below 90 %. */
const NEAR_QUOTA = 0.8;
const FULL_QUOTA = 0.89;

const WHO_WAITS = 'The Usage tab of that member, and ferroctl top, show whose they are.';

const problem = (text, advice) => ({ level: 'problem', text, advice });
const warning = (text, advice) => ({ level: 'warning', text, advice });

/** Warns of the fullest quota of any member, if that is nearly used. */
function quotaVerdict(cluster) {
  const all = cluster.members.flatMap(({ id, report }) => {
    if (!report?.quotas) return [];
    const { prefixes, memory_used_bytes, memory_quota_bytes } = report.quotas;
    const rules = prefixes.map(({ rule, used_bytes, limit_bytes }) => [used_bytes / limit_bytes, `The limit for ${rule}`]);
    return [...rules, [memory_used_bytes / memory_quota_bytes, `The memory quota of ${cluster.name(id)}`]];
  });
  const [share, name] = all.sort(([a], [b]) => b - a)[0] ?? [0];
  if (share < NEAR_QUOTA) return null;
  return (share < FULL_QUOTA ? warning : problem)(
    `${name} is ${Math.round(100 * share)} % used; new keys fit up to 90 %.`,
    'See under Usage what fills it. Delete keys and compact, or raise the limit.',
  );
}

/** Returns a level (`good`, `warning` or `problem`), the sentence, and the advice. */
export function verdict(cluster) {
  const { leader, members } = cluster;
  const names = (list) => list.map(({ id }) => cluster.name(id)).join(', ');
  const silent = members.filter(({ id }) => !cluster.isReachable(id));
  const away = silent.length ? ` ${names(silent)} cannot be reached.` : '';
  if (cluster.outage) return problem(`${cluster.outage}${away}`, '');
  if (!leader) {
    return problem(
      `There is no leader, so nothing can be written.${away}`,
      'A majority of the members must run and reach each other. Start the missing ones, and check the network between them.',
    );
  }
  const quota = quotaVerdict(cluster);
  if (quota?.level === 'problem') return quota;
  const refusals = ({ id }) => cluster.latency(refused(id), REFUSAL_SECONDS).total;
  const refusing = members.filter(refusals);
  if (refusing.length) {
    const total = refusing.reduce((sum, member) => sum + refusals(member), 0);
    return problem(`${names(refusing)} refused ${counted(total, 'request')} in the last minute, to protect other clients.${away}`, WHO_WAITS);
  }
  const writes = cluster.latency(commit(cluster), SECONDS);
  const slowDisks = members.filter(({ id }) => cluster.latency(sync(id), SECONDS).p99 > SLOW_SYNC);
  if (slowDisks.length) {
    const times = slowDisks.map(({ id }) => `${cluster.name(id)} (${duration(cluster.latency(sync(id), SECONDS).p99)})`);
    const spared = slowDisks.length < members.length / 2 && slowDisks.every(({ id }) => id !== leader);
    return (spared ? warning : problem)(
      `The disk is slow on ${times.join(', ')}${spared ? '; writes do not wait for it as long as the others are fast' : ''}.`,
      'Give the log a disk of its own (--wal-dir), a faster one, or stop what else writes to it.',
    );
  }
  // What is left after the sync on the other member is the way there and back.
  const link = ({ id }) => cluster.latency(replicate(id), SECONDS).p99 - (cluster.latency(sync(id), SECONDS).p99 ?? 0);
  const slowLinks = members.filter((member) => member.id !== leader && link(member) > SLOW_LINK);
  if (slowLinks.length) {
    const times = slowLinks.map((member) => `${cluster.name(member.id)} (${duration(link(member))})`);
    return warning(
      `The link from the leader to ${times.join(', ')} is slow.`,
      'Check the network between them, and whether their processors are busy. Or move the leader to a member that is near to most others.',
    );
  }
  const waiting = Math.max(...members.map(({ report }) => (report ? report.committed - report.applied : 0)));
  if (cluster.latency(apply(leader), SECONDS).p99 > SLOW_APPLY || waiting > LONG_QUEUE) {
    return warning(
      `The leader is busy with applying entries${waiting > LONG_QUEUE ? `; ${count(waiting)} of them wait` : ''}.`,
      'Look for large transactions, and for reads of many keys in transactions that also write.',
    );
  }
  const crowded = members.filter(({ id }) => cluster.latency(queued(id), SECONDS).p99 > SLOW_TURN);
  if (crowded.length) {
    const times = crowded.map(({ id }) => `${cluster.name(id)} (${duration(cluster.latency(queued(id), SECONDS).p99)})`);
    return warning(`Requests wait for their turns at ${times.join(', ')}.${away}`, WHO_WAITS);
  }
  if (writes.p99 > SLOW_COMMIT) {
    return warning(
      `Writes wait ${duration(writes.p99)} though disks and links are fast: there are too many requests.`,
      'Find the clients that write most (ferroctl top), or give the leader more processor time.',
    );
  }
  if (silent.length) {
    return warning(`Writes are fast, but${away}`, 'The cluster survives the loss of fewer members until they are back.');
  }
  if (quota) return quota;
  const text = writes.total
    ? `Writes are fast: half of them are committed within ${duration(writes.p50)}, 99 % within ${duration(writes.p99)}.`
    : 'All members are there. Nothing was written in the last ten minutes.';
  return { level: 'good', text, advice: '' };
}

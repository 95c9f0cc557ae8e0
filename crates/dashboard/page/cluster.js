// The state of all members, which this member or ferroctl collects: the only data that the page does not get from the API.
//
// Each answer has the latencies of the slots after the last one that is known here, so after the first answer little is sent.

/** How long slots are kept, in seconds. */
export const HISTORY_SECONDS = 3600;
const SPAN_SECONDS_MIN = 120;

/** Counts of durations in buckets, with the longest one. */
export class Latency {
  constructor(bounds) {
    this.bounds = bounds;
    this.buckets = new Map();
    this.total = 0;
    this.max = 0;
  }

  /** Adds what the server sends for one slot: the longest duration, then pairs of a bucket and its count. */
  add([max, ...pairs]) {
    this.max = Math.max(this.max, max);
    for (let at = 0; at < pairs.length; at += 2) {
      this.buckets.set(pairs[at], (this.buckets.get(pairs[at]) ?? 0) + pairs[at + 1]);
      this.total += pairs[at + 1];
    }
    return this;
  }

  /** The duration that this share stays below, in microseconds; `null` without data. */
  quantile(share) {
    let left = this.total * share;
    for (const bucket of [...this.buckets.keys()].sort((a, b) => a - b)) {
      const inside = this.buckets.get(bucket);
      if (left <= inside) {
        const [low, high] = [this.bounds[bucket - 1] ?? 0, this.bounds[bucket]];
        return Math.min(low + (high - low) * (left / inside), this.max);
      }
      left -= inside;
    }
    return this.total ? this.max : null;
  }

  get p50() {
    return this.quantile(0.5);
  }

  get p99() {
    return this.quantile(0.99);
  }
}

/** What the members have reported so far. */
export class Cluster {
  /** The member that serves this page. */
  local = null;
  /** Not `null` if ferroctl serves it instead; has the name of its `user`. */
  relay = null;
  members = [];
  findings = [];
  alarms = [];
  hasQuorum = false;
  /** The features that wait for the last etcd to leave. */
  waiting = [];
  /** Latencies by member, name of the series and number of the slot. */
  slots = new Map();
  /** Requests per second and size of the database, by the number of the slot and by member. */
  #activity = new Map();
  time = 0;
  slotSeconds = 20;
  bounds = [];
  reachable = true;

  /** Takes an answer of the server. */
  take(answer) {
    this.reachable = true;
    this.local = answer.member;
    this.time = answer.time;
    this.slotSeconds = answer.slot_seconds;
    if (answer.bounds_micros.length) this.bounds = answer.bounds_micros;
    this.relay = answer.relay;
    this.findings = answer.findings;
    this.alarms = answer.alarms;
    this.hasQuorum = answer.has_quorum;
    this.waiting = answer.waiting;
    const name = (member) => member.name || member.id;
    this.members = answer.members.sort((a, b) => name(a).localeCompare(name(b)));
    const oldest = (this.time - HISTORY_SECONDS) / this.slotSeconds;
    for (const { id, report } of this.members) {
      for (const [name, slots] of Object.entries(report?.latencies ?? {})) {
        const series = `${id} ${name}`;
        if (!this.slots.has(series)) this.slots.set(series, new Map());
        for (const [at, ...data] of slots) this.slots.get(series).set(at, data);
      }
      for (const [at, requests, bytes] of report?.activity ?? []) this.#activity.set(at, { ...this.#activity.get(at), [id]: { requests, bytes } });
    }
    for (const slots of [this.#activity, ...this.slots.values()]) {
      for (const at of slots.keys()) if (at < oldest) slots.delete(at);
    }
  }

  /** The last slot that is complete; later ones are asked for again. */
  get known() {
    return this.time ? Math.floor(this.time / this.slotSeconds) - 1 : 0;
  }

  /** The seconds that charts show: up to an hour, and less while the members have just started. */
  get span() {
    const oldest = Math.min(...[this.#activity, ...this.slots.values()].flatMap((slots) => [...slots.keys()]));
    return Math.min(HISTORY_SECONDS, Math.max(SPAN_SECONDS_MIN, this.time - oldest * this.slotSeconds));
  }

  get leader() {
    if (!this.hasQuorum) return null;
    // The report of the highest term is the newest.
    const reports = this.members.map(({ report }) => report).filter((report) => report?.leader);
    return reports.sort((a, b) => b.term - a.term)[0]?.leader ?? null;
  }

  /** The requests per second of all members together, and the largest database, as points of a chart. */
  get activity() {
    const point = ([at, byMember]) => {
      const all = Object.values(byMember);
      return { time: at * this.slotSeconds, requests: all.reduce((sum, { requests }) => sum + requests, 0), bytes: Math.max(...all.map(({ bytes }) => bytes)) };
    };
    return [...this.#activity].sort(([a], [b]) => a - b).map(point);
  }

  /** The longest of all latencies, in microseconds. */
  get longest() {
    return Math.max(0, ...[...this.slots.values()].flatMap((slots) => [...slots.values()].map(([max]) => max)));
  }

  get term() {
    return Math.max(0, ...this.members.map(({ report }) => report?.term ?? 0));
  }

  member(id) {
    return this.members.find((member) => member.id === id);
  }

  /** An etcd sends no report, and others may be late, so the connection counts. */
  isReachable(id) {
    const member = this.member(id);
    return Boolean(member?.report || member?.is_connected);
  }

  name(id) {
    return this.member(id)?.report?.name || this.member(id)?.name || id;
  }

  /** The slots of a series since a time, from one member or from all. */
  #measured({ member, name }, since) {
    const found = new Map();
    for (const [series, slots] of this.slots) {
      if (!(member ? series === `${member} ${name}` : series.endsWith(` ${name}`))) continue;
      for (const [at, data] of slots) {
        if (at * this.slotSeconds >= since) found.set(at, [...(found.get(at) ?? []), data]);
      }
    }
    return found;
  }

  /** One measurement over the last seconds. */
  latency(series, seconds = HISTORY_SECONDS) {
    const latency = new Latency(this.bounds);
    for (const parts of this.#measured(series, this.time - seconds).values()) parts.forEach((part) => latency.add(part));
    return latency;
  }

  /** One measurement as points of a chart, oldest first. */
  points(series) {
    const slots = [...this.#measured(series, this.time - HISTORY_SECONDS)].sort(([a], [b]) => a - b);
    return slots.map(([at, parts]) => {
      const { p50, p99, max } = parts.reduce((latency, part) => latency.add(part), new Latency(this.bounds));
      return { time: at * this.slotSeconds, p50, p99, max };
    });
  }

  /** Changes of the leader that any member has seen, oldest first. */
  get leaderChanges() {
    const terms = new Map();
    for (const { report } of this.members) {
      for (const [time, leader, term] of report?.leader_changes ?? []) {
        // Members learn of a leader at slightly different times.
        if (!terms.has(term) || terms.get(term).time > time) terms.set(term, { time, leader, term });
      }
    }
    return [...terms.values()].sort((a, b) => a.term - b.term);
  }
}

// The series. Only leaders measure how long entries take to a commit and to the other members, so these are taken from all.
export const sync = (member) => ({ member, name: 'sync' });
export const apply = (member) => ({ member, name: 'apply' });
export const replicate = (member) => ({ name: `replicate ${member}` });
/** A member that is alone commits by syncing its log. */
export const commit = ({ members }) => (members.length === 1 ? sync(members[0].id) : { name: 'commit' });

/** Asks each second while the page is visible, and calls `changed` after each answer. */
export async function follow(cluster, changed) {
  for (;;) {
    if (!document.hidden || !cluster.time) {
      try {
        // ferroctl may have to wait for several members in turn.
        const response = await fetch(`dashboard/members?after=${cluster.known}`, { signal: AbortSignal.timeout(cluster.local && !cluster.relay ? 10_000 : 30_000) });
        if (!response.ok) throw new Error(response.statusText);
        cluster.take(await response.json());
      } catch {
        cluster.reachable = false;
      }
      changed();
    }
    await new Promise((resolve) => setTimeout(resolve, 1000));
  }
}

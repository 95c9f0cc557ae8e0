// Tests of the dashboard's modules that need no browser. Run them with `node --test tests/browser`.

import assert from 'node:assert/strict';
import { test } from 'node:test';

import { watch } from '../../crates/dashboard/page/api.js';
import { continuousBackup } from '../../crates/dashboard/page/backup.js';
import * as bytes from '../../crates/dashboard/page/bytes.js';
import { Cluster } from '../../crates/dashboard/page/cluster.js';
import { difference, hunks } from '../../crates/dashboard/page/difference.js';
import { readObject } from '../../crates/dashboard/page/kubernetes.js';
import { level } from '../../crates/dashboard/page/levels.js';
import { forms, yaml } from '../../crates/dashboard/page/values.js';
import { verdict } from '../../crates/dashboard/page/verdict.js';

test('keys survive being shown and read', () => {
  for (const key of ['a/b', 'ü – 键', '\xff\0\x01', 'tab\t', 'back\\x41slash', 'a\nb', '']) {
    const raw = key === '\xff\0\x01' ? key : bytes.fromText(key);
    assert.equal(bytes.readKey(bytes.showKey(raw)), raw);
  }
  assert.equal(bytes.showKey('\xff\0a'), '\\xff\\x00a');
});

test('texts can be edited without other changes', () => {
  const value = '\xef\xbb\xbfa\r\nb\r\n';
  const text = bytes.toText(value);
  assert.equal(bytes.fromText(text), value);
  assert.equal(forms('\xef\xbb\xbf{"a":1}')[0].name, 'JSON');
  const breaks = [text, 'a\rb', 'a\nb\n', 'a', 'a\r\nb\n'].map(bytes.lineBreakOf);
  assert.deepEqual(breaks, ['\r\n', '\r', '\n', '\n', null]);
});

test('ranges end behind the last key with a prefix', () => {
  assert.equal(bytes.prefixEnd('a/'), 'a0');
  assert.equal(bytes.prefixEnd('a\xff\xff'), 'b');
  assert.equal(bytes.prefixEnd('\xff'), '\0');
  assert.equal(bytes.prefixEnd(''), '\0');
});

/** A key space that counts how many keys were sent. */
function keySpace(keys) {
  const sorted = [...keys].sort();
  const state = { sent: 0, requests: 0 };
  state.range = async ({ key, range_end: end, limit }) => {
    const [low, high] = [atob(key), atob(end)];
    const found = sorted.filter((one) => one >= low && (high === '\0' || one < high));
    const kvs = found.slice(0, Number(limit)).map((one) => ({ key: btoa(one) }));
    state.sent += kvs.length;
    state.requests += 1;
    return { kvs, more: found.length > kvs.length };
  };
  return state;
}

async function names(space, prefix) {
  const found = [];
  for await (const { name } of level(space.range, prefix)) found.push(name);
  return found;
}

test('a level is listed without reading what is below it', async () => {
  const many = Array.from({ length: 10_000 }, (_, at) => `/registry/pods/${at}`);
  const space = keySpace([...many, '/registry/services/a', '/config', 'plain', 'plain/below', 'plain//odd']);
  assert.deepEqual(await names(space, ''), ['/config', '/registry/', 'plain', 'plain/']);
  assert.deepEqual(await names(space, '/registry/'), ['/registry/pods/', '/registry/services/']);
  assert.deepEqual(await names(space, 'plain/'), ['plain//', 'plain/below']);
  assert.deepEqual(await names(space, '/registry/s'), ['/registry/services/']);
  assert.ok(space.sent < 500, `${space.sent} keys were sent`);
});

test('values are shown in their best form first', () => {
  const names = (value) => forms(value).map(({ name }) => name);
  assert.deepEqual(names('{"a":[1,{"b":"x y"}],"c":{}}'), ['JSON', 'YAML', 'Text', 'Bytes']);
  assert.deepEqual(names('12'), ['Text', 'Bytes']);
  assert.deepEqual(names('\xff\xfe'), ['Bytes']);
  assert.equal(forms('\xffa')[0].text, `000000  ff 61${' '.repeat(44)}.a`);
  const data = { a: [1, { b: 'x y', c: null }], d: {}, e: 'yes', f: [] };
  assert.equal(yaml(data), 'a:\n  - 1\n  - b: "x y"\n    c: null\nd: {}\ne: "yes"\nf: []');
});

test('numbers are never shown with other digits', () => {
  const names = (value) => forms(value).map(({ name }) => name);
  for (const number of ['9007199254740993', '-0.1234567890123456', '12345678.123456789', '1e999', '1E-400']) {
    assert.deepEqual(names(`{"a":[1,${number}]}`), ['Text', 'Bytes'], number);
  }
  for (const value of ['{"a":"9007199254740993"}', '{"a\\"1234567890123456":1}', '{"a":[123456789012345,1.5e10,false]}']) {
    assert.equal(names(value)[0], 'JSON', value);
  }
});

const field = (number, content) => String.fromCharCode(number * 8 + 2, content.length) + content;

test('objects of Kubernetes are decoded', () => {
  const labels = field(11, field(1, 'app') + field(2, 'web'));
  const metadata = field(1, 'web-1') + field(3, 'shop') + field(5, 'c0ffee') + labels;
  const container = field(1, 'container') + field(2, 'nginx:1.27');
  const pod = field(1, metadata) + field(2, field(2, container));
  const value = `k8s\0${field(1, field(1, 'v1') + field(2, 'Pod'))}${field(2, pod)}`;
  assert.deepEqual(readObject(value), {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: 'web-1', namespace: 'shop', uid: 'c0ffee', labels: { app: 'web' } },
    texts: ['container', 'nginx:1.27'],
  });
  assert.equal(forms(value)[0].name, 'Kubernetes');
});

test('damaged objects are shown as bytes, or in part', () => {
  const whole = `k8s\0${field(1, field(2, 'Pod'))}${field(2, field(1, field(1, 'x'.repeat(100))))}`;
  for (let end = 0; end <= whole.length; end += 1) forms(whole.slice(0, end));
  for (let at = 4; at < whole.length; at += 1) forms(`${whole.slice(0, at)}\xff${whole.slice(at + 1)}`);
});

test('differences keep what is equal', () => {
  const text = (lines) => lines.map((line) => (line ? line.sign + line.text : '…')).join('\n');
  assert.equal(text(difference('a\nb\nc', 'a\nx\nc')), ' a\n-b\n+x\n c');
  assert.equal(text(difference('', 'a')), '-\n+a');
  const long = Array.from({ length: 20 }, (_, at) => at);
  const changed = long.map((number) => (number === 10 ? 'x' : number));
  assert.equal(text(hunks(difference(long.join('\n'), changed.join('\n')), 1)), '…\n 9\n-10\n+x\n 11\n…');
});

/** A cluster of three members with these durations in microseconds. */
function cluster({ leader = 'a', sync = {}, replicate = {}, silent = [], outages = {}, queued = {}, refused = {} } = {}) {
  const bounds = [100, 1000, 10_000, 100_000, 1_000_000];
  const slot = (micros) => [[50, micros, bounds.findIndex((bound) => micros < bound), 100]];
  const report = (id) => ({
    leader,
    outage: outages[id],
    term: 2,
    committed: 10,
    applied: 10,
    latencies: {
      sync: slot(sync[id] ?? 500),
      ...(queued[id] && { queued: slot(queued[id]) }),
      ...(refused[id] && { refused: slot(refused[id]) }),
      ...(id === leader && { commit: slot(900), 'replicate b': slot(replicate.b ?? 900), 'replicate c': slot(replicate.c ?? 900) }),
    },
  });
  const all = new Cluster();
  const members = ['a', 'b', 'c'].map((id) => ({ id, report: silent.includes(id) ? null : report(id) }));
  all.take({ member: 'a', time: 1010, slot_seconds: 20, bounds_micros: bounds, members });
  return all;
}

test('the verdict names what is slow', () => {
  const judged = (options) => {
    const { level: found, text } = verdict(cluster(options));
    return `${found}: ${text}`;
  };
  assert.match(judged(), /^good: Writes are fast/);
  assert.match(judged({ sync: { a: 90_000 } }), /^problem: The disk is slow on a /);
  assert.match(judged({ sync: { b: 90_000 } }), /^warning: The disk is slow on b /);
  assert.match(judged({ replicate: { c: 90_000 } }), /^warning: The link from the leader to c /);
  assert.match(judged({ queued: { b: 900 } }), /^good/);
  assert.match(judged({ queued: { b: 900_000 } }), /^warning: Requests wait for their turns at b /);
  assert.match(judged({ refused: { a: 900, c: 900 } }), /^problem: a, c refused 200\srequests /);
  assert.match(judged({ silent: ['c'] }), /^warning: .*c cannot be reached/);
  assert.match(judged({ leader: null }), /^problem: There is no leader/);
  const outages = { a: { rank: 3, reason: 'a full disk' }, b: { rank: 2, reason: 'an alarm' }, c: { rank: 2, reason: 'an alarm' } };
  assert.equal(judged({ outages, sync: { a: 90_000 } }), 'problem: Writes are refused by b, c: an alarm.');
});

test('the verdict names a quota that is nearly used', () => {
  const judged = (used_bytes, memory_used_bytes) => {
    const all = cluster();
    all.members[1].report.quotas = { prefixes: [{ rule: '/a/*/', used_bytes, limit_bytes: 100 }], memory_used_bytes, memory_quota_bytes: 100 };
    return `${verdict(all).level}: ${verdict(all).text}`;
  };
  assert.match(judged(79, 79), /^good/);
  assert.match(judged(81, 80), /^warning: The limit for \/a\/\*\/ is 81 % used/);
  assert.match(judged(81, 90), /^problem: The memory quota of b is 90 % used/);
});

test('the continuous backup is that of the member that ships', () => {
  const idle = { is_shipping: false, start_time: 0, end_time: 0, start_revision: 0, end_revision: 0, lag_seconds: 0, full_time: 0, gaps: 0 };
  const shipping = { ...idle, is_shipping: true, start_time: 100, end_time: 900, start_revision: 7, end_revision: 1234, full_time: 410 };
  const seen = (...backups) => {
    const all = cluster();
    backups.forEach((backup, at) => Object.assign(all.members[at].report, { continuous_backup: backup, term: 2 + at }));
    return continuousBackup(all);
  };
  assert.equal(seen(), null);
  assert.match(seen(idle, idle).text, /^No member that answers ships/);

  const { level: found, facts } = seen(idle, shipping, null);
  assert.equal(found, 'good');
  assert.match(facts.Restorable, /^from \S+ \S+ until now$/);
  const shown = ['Shipped by', 'Revisions', 'Lag', 'Full backup', 'Last error'].map((name) => facts[name]);
  assert.deepEqual(shown, ['b', '7 to 1,234', 'none', '10 minutes ago', 'none']);
  assert.equal(seen(shipping, idle, shipping).facts['Shipped by'], 'c');
  assert.equal(seen({ ...idle, is_shipping: true }).facts.Restorable, 'nothing yet');

  const late = seen({ ...shipping, lag_seconds: 90 });
  assert.deepEqual([late.level, late.facts.Lag], ['warning', '90\u00a0s']);
  assert.doesNotMatch(late.facts.Restorable, /now/);
  assert.equal(seen({ ...shipping, lag_seconds: 90, max_lag_seconds: 120 }).level, 'good');
  assert.match(seen({ ...shipping, other_lines: 1 }).text, /another history/);
  const mended = seen({ ...shipping, checked_time: 1000, defects: 1 }).facts;
  assert.deepEqual([facts.Checked, mended.Checked], ['not yet', '10 seconds ago']);
  assert.match(mended['Damage found'], /^1 since/);
  const error = { ...shipping, error: 'access denied', error_time: 1000 };
  const failing = seen({ ...error, error_cause: 'denied' });
  assert.deepEqual([failing.level, failing.facts['Last error']], ['problem', '10 seconds ago: access denied']);
  assert.deepEqual([seen(error).level, seen(error).facts['Last error']], ['good', '10 seconds ago, over now: access denied']);
});

test('latencies are merged over slots', () => {
  const { p50, p99, max, total } = cluster().latency({ member: 'a', name: 'sync' });
  assert.equal(total, 100);
  assert.ok(p50 > 100 && p50 <= 500 && p99 <= 500 && max === 500);
  assert.equal(cluster().points({ name: 'replicate b' }).length, 1);
});

test('a watch whose connection breaks continues behind its last event', async (t) => {
  const header = { revision: '9' };
  const event = (revision) => ({ header, events: [{ kv: { mod_revision: String(revision) } }] });
  const connections = [[{ header, created: true }, event(5)], [{ header, canceled: true, compact_revision: '7' }], [event(7)]];
  const starts = [];
  globalThis.sessionStorage = { getItem: () => null };
  t.mock.method(globalThis, 'fetch', async (_url, { body }) => {
    starts.push(JSON.parse(body).create_request.start_revision);
    return new Response(connections.shift().map((result) => `${JSON.stringify({ result })}\n`).join(''));
  });
  const events = watch({}, new AbortController().signal, 5);
  await events.next();
  await events.next();
  assert.deepEqual(starts, ['5', '6', '7']);
});

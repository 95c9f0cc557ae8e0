// Tests of the dashboard's modules that need no browser. Run them with `node --test tests/browser`.

import assert from 'node:assert/strict';
import { test } from 'node:test';

import { watch } from '../../crates/dashboard/page/api.js';
import { continuousBackup } from '../../crates/dashboard/page/backup.js';
import * as bytes from '../../crates/dashboard/page/bytes.js';
import { linear, logarithmic } from '../../crates/dashboard/page/chart.js';
import { Cluster } from '../../crates/dashboard/page/cluster.js';
import { difference, hunks } from '../../crates/dashboard/page/difference.js';
import { readObject } from '../../crates/dashboard/page/kubernetes.js';
import { level } from '../../crates/dashboard/page/levels.js';
import { forms, isKubernetes, yaml } from '../../crates/dashboard/page/values.js';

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

/** A cluster of three members, of which the first leads. */
function cluster() {
  const slot = (micros) => [[50, micros, 1, 100]];
  const report = (id) => ({ activity: [[50, 7, id === 'b' ? 900 : 800]], latencies: { sync: slot(500), ...(id === 'a' && { 'replicate b': slot(900) }) } });
  const all = new Cluster();
  const members = ['a', 'b', 'c'].map((id) => ({ id, report: report(id) }));
  all.take({ member: 'a', time: 1010, slot_seconds: 20, bounds_micros: [100, 1000], members });
  return all;
}

test('requests are added up, and sizes are not', () => {
  assert.deepEqual(cluster().activity, [{ time: 1000, requests: 21, bytes: 900 }]);
});

test('scales reach the highest value', () => {
  assert.equal(cluster().longest, 900);
  const { share, grid } = logarithmic(1.9e6);
  assert.ok(share(1e6) < share(1.9e6) && share(1.9e6) < 1);
  assert.deepEqual([grid[0], logarithmic(900).grid[0]], [1e7, 1e6]);
  assert.deepEqual([0, 35, 999, 1001].map((highest) => linear(highest).grid[0]), [2, 40, 1000, 2000]);
  assert.deepEqual(linear(3000, String, 2).grid, [4096, 2048, 0]);
});

test('objects of Kubernetes are recognised in each of their forms', () => {
  const custom = '{"apiVersion":"a/v1","kind":"B","metadata":{}}';
  assert.ok(['k8s\0', 'k8s:enc:kms:v2:', custom].every((value) => isKubernetes('/registry/a', value)));
  assert.ok(!isKubernetes('/templates/a', custom) && !isKubernetes('/registry/a', '{"kind":"service"}'));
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
  assert.equal(seen(idle, idle), null);

  const facts = seen(idle, shipping, null);
  assert.match(facts.Restorable, /^from \S+ \S+ until now$/);
  const shown = ['Shipped by', 'Revisions', 'Lag', 'Full backup', 'Last error'].map((name) => facts[name]);
  assert.deepEqual(shown, ['b', '7 to 1,234', 'none', '10 minutes ago', 'none']);
  assert.equal(seen(shipping, idle, shipping)['Shipped by'], 'c');
  assert.equal(seen({ ...idle, is_shipping: true }).Restorable, 'nothing yet');

  const late = seen({ ...shipping, lag_seconds: 90 });
  assert.equal(late.Lag, '90\u00a0s');
  assert.doesNotMatch(late.Restorable, /now/);
  const mended = seen({ ...shipping, checked_time: 1000, defects: 1 });
  assert.deepEqual([facts.Checked, mended.Checked], ['not yet', '10 seconds ago']);
  assert.match(mended['Damage found'], /^1 since/);
  const error = { ...shipping, error: 'access denied', error_time: 1000 };
  const failing = seen({ ...error, error_cause: 'denied' });
  assert.equal(failing['Last error'], '10 seconds ago: access denied');
  assert.equal(seen(error)['Last error'], '10 seconds ago, over now: access denied');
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

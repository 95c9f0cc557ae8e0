// Who fills the database, and who calls this member.

import { usage } from './api.js';
import { fromBase64, readKey, showKey } from './bytes.js';
import { append, button, h } from './dom.js';
import { count, counted, duration, size } from './units.js';

export const title = 'Usage';

const CALLERS = 50;

/** A table whose first column names its rows. */
function table(label, columns, rows) {
  const row = ([name, ...cells]) => h('tr', {}, h('th', { scope: 'row' }, name), cells.map((cell) => h('td', {}, cell)));
  const head = h('tr', {}, columns.map((name) => h('th', { scope: 'col' }, name)));
  return h('div', { class: 'scroll', tabindex: 0, role: 'region', 'aria-label': label }, h('table', {}, h('thead', {}, head), h('tbody', {}, rows.map(row))));
}

function child({ prefix, keys, live_bytes, history_bytes }, quotas) {
  const name = showKey(fromBase64(prefix));
  const link = h('a', { class: 'key', href: `#${name.endsWith('/') ? 'usage' : 'key'}/${encodeURIComponent(name)}` }, name);
  const limit = quotas.find((quota) => quota.prefix === prefix)?.limit_bytes;
  return [link, count(keys), size(live_bytes), size(history_bytes), limit ? size(limit) : '–'];
}

function quota({ prefix, used_bytes, limit_bytes }) {
  const name = prefix ? showKey(fromBase64(prefix)) : 'Keys and leases in memory';
  return [name, size(used_bytes), size(limit_bytes), `${Math.floor((100 * used_bytes) / limit_bytes)} %`];
}

function caller(row) {
  const mean = (microseconds) => duration(row.requests ? microseconds / row.requests : null);
  const work = [count(row.requests), count(row.writes), size(row.received_bytes), size(row.sent_bytes)];
  return [row.caller, showKey(fromBase64(row.prefix)), ...work, mean(row.microseconds), mean(row.queued_microseconds), count(row.refused)];
}

export async function show({ main, cluster, argument, may, signal, again }) {
  if (!may.isRoot) {
    append(main, h('p', {}, 'Only users with the role root see the usage.'));
    return;
  }
  const { total, children, incomplete, callers, quotas, fullest, memory } = await usage(readKey(argument.text), signal);
  const limited = fullest.concat(memory ?? []);
  append(
    main,
    h('h2', {}, argument.text || 'All keys'),
    h(
      'p',
      {},
      `${counted(total.keys, 'key')} with ${size(total.live_bytes)}, and ${size(total.history_bytes)} of history, before compression. `,
      incomplete && 'There are too many children; these are the largest of the first ones. ',
      button('Refresh', again),
    ),
    table('Largest prefixes', ['Prefix', 'Keys', 'Live', 'History', 'Limit'], children.map((row) => child(row, quotas))),
    limited.length > 0 && h('h2', {}, 'Quotas'),
    limited.length > 0 && table('Quotas', ['Fullest of each quota', 'Used', 'Limit', 'Share'], limited.map(quota)),
    h('h2', {}, `Callers of ${cluster.relay ? 'the first endpoint that serves' : 'this member'} since its start`),
    table('Callers', ['Caller', 'Prefix', 'Requests', 'Writes', 'Received', 'Sent', 'Mean time', 'Mean time queued', 'Refused'], callers.slice(0, CALLERS).map(caller)),
  );
}

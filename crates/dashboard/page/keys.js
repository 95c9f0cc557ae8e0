// The key space, one level at a time, and beside it the chosen key.

import { call, watch, writeIfUnchanged } from './api.js';
import { fromBase64, fromText, prefixRange, readKey, showKey, toBase64 } from './bytes.js';
import { append, ask, button, field, h } from './dom.js';
import { level, parentOf } from './levels.js';
import { counted } from './units.js';
import { showValue } from './value.js';

export const title = 'Keys';

/** Entries that are added to the list at a time. The server allows 128 operations in a transaction, and each may need a count. */
const ENTRIES = 100;
const EVENTS = 200;
/** Pause after the last letter before the list changes, in milliseconds. */
const TYPING = 150;

const link = (kind, key) => `#${kind}/${encodeURIComponent(showKey(key))}`;

export function show({ main, argument, may, signal, attempt }) {
  const chosen = readKey(argument.text);
  const list = h('div', { class: 'card list' });
  const value = h('div', { class: 'chosen' }, h('p', { class: 'card hint' }, 'Choose a key to see its value.'));
  let showing = new AbortController();
  /** Shows a key beside the list, which stays as it is. */
  const open = async (key, focus) => {
    mark(list);
    showing.abort();
    showing = new AbortController();
    const ends = AbortSignal.any([signal, showing.signal]);
    await attempt(() => showValue({ place: value, key, may, signal: ends, attempt }));
    if (focus) value.querySelector('h2')?.focus();
  };
  const choose = (key) => (event) => {
    event.preventDefault();
    history.pushState(null, '', link('key', key));
    open(key, true);
  };

  let listing = new AbortController();
  const find = async (prefix) => {
    listing.abort();
    listing = new AbortController();
    const ends = AbortSignal.any([signal, listing.signal]);
    try {
      await showList({ list, prefix, may, choose, attempt, signal: ends });
    } catch (error) {
      if (!ends.aborted) await attempt(() => Promise.reject(error));
    }
  };
  let typing;
  const typed = (event) => {
    clearTimeout(typing);
    typing = setTimeout(() => find(readKey(event.target.value)), TYPING);
  };
  const create = async () => {
    const values = await ask({
      title: 'New key',
      action: 'Create',
      wide: true,
      fields: [field('Key', { name: 'key', value: search.value, required: true }), field('Value', { name: 'value', rows: 8 })],
    });
    if (!values) return;
    const key = readKey(values.key);
    await attempt(async () => {
      const answer = await writeIfUnchanged(key, 0, { request_put: { key: toBase64(key), value: toBase64(fromText(values.value)) } });
      if (!answer.written) throw new Error(`The key ${showKey(key)} exists already.`);
      location.hash = link('key', key);
    });
  };

  const start = argument.isKey ? parentOf(chosen) : chosen;
  const search = h('input', { type: 'search', value: showKey(start), oninput: typed, autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false' });
  append(
    main,
    h(
      'div',
      { class: 'find' },
      h('label', { class: 'field' }, h('span', {}, 'Find keys that begin with'), search),
      button('New key', create),
    ),
    h('div', { class: 'columns' }, list, value),
  );
  find(start);
  if (argument.isKey) open(chosen, false);
}

/** Marks the entry of the key that is shown beside the list. */
function mark(list) {
  for (const entry of list.querySelectorAll('.entries a')) entry.ariaCurrent = entry.hash === location.hash ? 'true' : null;
}

/** The directories above, as links. */
function path(parent) {
  const parts = parent.match(/^\/?[^/]*\/|[^/]*\//g) ?? [];
  const links = parts.map((part, at) => h('a', { href: link('keys', parts.slice(0, at + 1).join('')) }, showKey(part)));
  return h('nav', { 'aria-label': 'Directory' }, h('a', { href: '#keys' }, 'all keys'), links);
}

async function showList({ list, prefix, may, choose, attempt, signal }) {
  const parent = parentOf(prefix);
  // Who may not read everything begins with what is allowed.
  if (prefix === '' && !may.isRoot) return showAllowed(list, may);
  const { promise: listedAt, resolve: listed } = Promise.withResolvers();
  const range = async (request) => {
    const answer = await call('kv/range', request, signal);
    listed(Number(answer.header.revision));
    return answer;
  };
  const entries = level(range, prefix);
  const rows = h('ul', { class: 'entries' });
  const total = h('p', { class: 'hint', role: 'status' });

  const row = ({ name, isDirectory }) => {
    const label = showKey(name.slice(parent.length)) || '(the directory’s own key)';
    const counter = h('span', { class: 'count' });
    const anchor = isDirectory ? h('a', { href: link('keys', name) }, label) : h('a', { href: link('key', name), onclick: choose(name) }, label);
    return { name, isDirectory, counter, element: h('li', { class: isDirectory ? 'directory' : null }, anchor, counter) };
  };
  const more = async () => {
    next.remove();
    const added = [];
    while (added.length < ENTRIES) {
      const { value, done } = await entries.next();
      if (done) break;
      const one = row(value);
      rows.append(one.element);
      added.push(one);
    }
    if (added.length === ENTRIES) list.append(next);
    mark(list);
    await counts(added.filter((one) => one.isDirectory));
  };
  /** Counts the keys below all these directories in one request. */
  const counts = async (directories) => {
    const wanted = [{ name: prefix }, ...directories];
    const operation = ({ name }) => ({ request_range: { ...prefixRange(name), count_only: true } });
    const { responses } = await call('kv/txn', { success: wanted.map(operation) }, signal);
    const numbers = responses.map(({ response_range: answer }) => answer.count ?? 0);
    total.textContent = counted(numbers[0], 'key');
    directories.forEach(({ counter }, at) => (counter.textContent = counted(numbers[at + 1], 'key')));
  };
  const next = button('Show more', () => attempt(more));

  list.replaceChildren(path(parent), total, follow({ prefix, listedAt, attempt, signal }), rows);
  await more();
}

/** The ranges that the user may read. */
function showAllowed(list, may) {
  const entry = ({ key, range_end: end }) => {
    const name = fromBase64(key);
    return h('li', {}, h('a', { href: link(end ? 'keys' : 'key', name) }, showKey(name), end && '*'));
  };
  const allowed = may.readable.map(entry);
  list.replaceChildren(h('p', {}, allowed.length ? 'You may read these keys:' : 'You may not read any keys.'), h('ul', { class: 'entries' }, allowed));
}

/** The changes after the revision `listedAt`, at which the keys were listed. The list grows while it is open. */
function follow({ prefix, listedAt, attempt, signal }) {
  const events = h('ul', { class: 'events' });
  let ends;
  let shown;
  const add = ({ type = 'PUT', kv }) => {
    shown = Number(kv.mod_revision);
    const key = fromBase64(kv.key);
    const what = type === 'DELETE' ? 'deleted' : kv.version === '1' ? 'created' : 'changed';
    events.prepend(h('li', {}, h('a', { href: link('key', key) }, showKey(key)), ` ${what} at revision ${kv.mod_revision}`));
    while (events.childElementCount > EVENTS) events.lastChild.remove();
  };
  const toggled = async ({ target }) => {
    ends?.abort();
    if (!target.open) return;
    ends = new AbortController();
    const closed = AbortSignal.any([signal, ends.signal]);
    await attempt(async () => {
      const after = shown ?? (await listedAt);
      for await (const some of watch(prefixRange(prefix), closed, after + 1)) some.slice(-EVENTS).forEach(add);
    });
  };
  return h('details', { ontoggle: toggled }, h('summary', {}, 'Follow changes'), h('div', { role: 'log', 'aria-label': 'Changes' }, events));
}

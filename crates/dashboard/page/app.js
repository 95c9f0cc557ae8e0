// The frame of the page: views by the address, login, and the state of the cluster at the top.

import { CallError, logIn, logOut, rights, user } from './api.js';
import { Cluster, follow } from './cluster.js';
import { Live, ask, field, h } from './dom.js';
import { findingList, headline } from './findings.js';
import * as keys from './keys.js';
import * as latency from './latency.js';
import * as leases from './leases.js';
import * as members from './members.js';
import * as usage from './usage.js';
import * as users from './users.js';

const VIEWS = { latency, cluster: members, keys, leases, usage, users };
/** A single key has an address too. */
const KEY = 'key';
/** Views that need only the reports. */
const WITHOUT_API = ['latency', 'cluster'];

const $ = (selector) => document.querySelector(selector);
const cluster = new Cluster();
/** The open view: what follows the cluster's state, and what ends its requests. */
let open = { live: new Live(), leave: new AbortController() };
let hasApi = true;
/** Whether a login is of use: the server has asked for one. */
let hasUsers = false;

/** The view and its argument: `#keys/config/` is a directory in the view `keys`, and `#key/config/url` a key. */
function address() {
  const [, view, rest = ''] = location.hash.match(/^#([a-z]*)(?:\/(.*))?$/s) ?? [];
  const argument = { text: decodeURIComponent(rest), isKey: view === KEY };
  if (view === KEY) return ['keys', argument];
  return [VIEWS[view] ? view : 'latency', argument];
}

function tell(text) {
  $('.notice').textContent = text;
  $('.notice').hidden = !text;
}

async function show() {
  open.leave.abort();
  open = { live: new Live(), leave: new AbortController() };
  const [name, argument] = address();
  const view = VIEWS[name];
  const main = h('div', { class: `view ${name}` }, h('h1', {}, view.title));
  tell('');
  for (const link of document.querySelectorAll('nav a')) {
    if (link.hash.slice(1) === name) link.setAttribute('aria-current', 'page');
    else link.removeAttribute('aria-current');
  }
  document.title = `${view.title} – ferrod`;
  $('main').replaceChildren(main);
  const { live, leave } = open;
  try {
    await live.until(() => cluster.time > 0 || !cluster.reachable);
    const needsApi = !WITHOUT_API.includes(name);
    if (needsApi && !cluster.hasQuorum) await waitForQuorum(main, live);
    const may = needsApi ? await rights(cluster.relay) : null;
    if (leave.signal.aborted) return;
    await view.show({ main, cluster, live, argument, may, signal: leave.signal, attempt, again: show });
  } catch (error) {
    if (!leave.signal.aborted) await explain(error);
  }
}

/** Shows the findings instead of a view whose calls would time out. */
async function waitForQuorum(main, live) {
  const notes = [h('p', {}, 'This view opens as soon as the cluster has a quorum.'), findingList(cluster, live)];
  main.append(...notes);
  await live.until(() => cluster.hasQuorum);
  for (const note of notes) note.remove();
}

/** Shows an error, or the login if that helps. */
async function explain(error) {
  if (error.needsLogin && cluster.relay) return tell(`Run ferroctl dashboard with the right --user (${error.message}).`);
  if (error instanceof CallError && error.needsLogin) return logInAgain(user() ? 'Your login has expired.' : 'This cluster wants to know who you are.');
  if (error instanceof CallError && error.isMissing) {
    hasApi = false;
    navigation();
    return tell('This address shows only the state of the cluster. Everything else is at the addresses for clients, if --enable-grpc-gateway is on.');
  }
  tell(error.message);
  // Errors of the server are answers; all others are mistakes of this page.
  if (!(error instanceof CallError)) console.error(error);
}

/** Runs what a person has asked for, and shows its error. Returns whether it was done. */
async function attempt(action) {
  tell('');
  try {
    await action();
    return true;
  } catch (error) {
    await explain(error);
    return false;
  }
}

let isAsking = false;

async function logInAgain(reason) {
  // Several requests may have been refused at once.
  if (isAsking) return;
  isAsking = true;
  hasUsers = true;
  logOut();
  const values = await ask({
    title: 'Log in',
    text: reason,
    action: 'Log in',
    fields: [
      field('User', { name: 'name', autocomplete: 'username', required: true, autofocus: true }),
      field('Password', { name: 'password', type: 'password', autocomplete: 'current-password', required: true }),
    ],
  });
  isAsking = false;
  userButton();
  if (!values) return tell('You are not logged in.');
  try {
    await logIn(values.name, values.password);
  } catch (error) {
    return error.needsLogin ? logInAgain('Name or password is wrong.') : tell(error.message);
  }
  userButton();
  return show();
}

function userButton() {
  const name = user();
  $('.user').hidden = !name && !hasUsers;
  $('.user').textContent = name ? `Log out ${name}` : 'Log in';
}

function navigation() {
  const links = Object.entries(VIEWS).filter(([name]) => hasApi || WITHOUT_API.includes(name));
  $('nav').replaceChildren(...links.map(([name, { title }]) => h('a', { href: `#${name}` }, title)));
  userButton();
}

function changed() {
  const { severity, text } = headline(cluster);
  // A screen reader reads this line when it changes.
  if ($('.state a').textContent !== text) $('.state a').textContent = text;
  $('.state').className = `state ${severity}`;
  open.live.update();
}

$('.user').addEventListener('click', () => {
  if (!user()) return logInAgain('');
  logOut();
  userButton();
  return show();
});
$('.skip').addEventListener('click', (event) => {
  // The fragment of the address names the view.
  event.preventDefault();
  $('main').focus();
});
addEventListener('hashchange', async () => {
  await show();
  // As after loading a page, reading begins at the top.
  $('main').focus({ preventScroll: true });
});
navigation();
follow(cluster, changed);
show();

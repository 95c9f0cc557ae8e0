// The frame of the page: views by the address, login, and the state of the cluster at the top.

import { CallError, logIn, logOut, rights, user } from './api.js';
import { Cluster, follow } from './cluster.js';
import { Live, ask, field, h } from './dom.js';
import * as keys from './keys.js';
import * as latency from './latency.js';
import * as leases from './leases.js';
import * as members from './members.js';
import * as usage from './usage.js';
import * as users from './users.js';

const VIEWS = { latency, cluster: members, keys, leases, usage, users };
/** A single key has an address too. */
const KEY = 'key';
/** Views that need only metrics. */
const WITHOUT_API = ['latency'];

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
    const may = WITHOUT_API.includes(name) ? null : await rights();
    if (leave.signal.aborted) return;
    await view.show({ main, cluster, live, argument, may, signal: leave.signal, attempt, again: show });
  } catch (error) {
    if (!leave.signal.aborted) await explain(error);
  }
}

/** Shows an error, or the login if that helps. */
async function explain(error) {
  if (error instanceof CallError && error.needsLogin) return logInAgain(user() ? 'Your login has expired.' : 'This cluster wants to know who you are.');
  if (error instanceof CallError && error.isMissing) {
    hasApi = false;
    navigation();
    return tell('This address shows only latencies. Everything else is at the addresses for clients, if --enable-grpc-gateway is on.');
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

/** The line at the top, which a screen reader reads when the leader changes. */
function state() {
  if (!cluster.reachable) return 'This member does not answer';
  if (cluster.outage) return cluster.outage;
  if (!cluster.leader) return 'No leader';
  return `Leader ${cluster.name(cluster.leader)}, term ${cluster.term}`;
}

function changed() {
  const line = $('.state');
  if (line.textContent !== state()) line.textContent = state();
  line.classList.toggle('problem', !cluster.reachable || !cluster.leader || Boolean(cluster.outage));
  open.live.update();
}

$('.user').addEventListener('click', () => {
  if (!user()) return logInAgain('');
  logOut();
  userButton();
  return show();
});
addEventListener('hashchange', async () => {
  await show();
  // As after loading a page, reading begins at the top.
  $('main').focus({ preventScroll: true });
});
navigation();
follow(cluster, changed);
show();

// Calls of the JSON gateway, as the user who is logged in. The page can do nothing that `curl` could not do.

import { toBase64 } from './bytes.js';

/** An error of the server, or of the way to it. */
export class CallError extends Error {
  constructor(message, code) {
    super(message);
    this.code = code;
  }

  /** Whether a login helps. */
  get needsLogin() {
    return this.code === 16 || /user name is empty|authentication failed/.test(this.message);
  }

  /** Whether this listener has no gateway: it serves only metrics. */
  get isMissing() {
    return this.code === 'missing';
  }
}

const TOKEN = 'ferrod-token';
const USER = 'ferrod-user';

/** The name of the user who is logged in, or `null`. */
export const user = () => sessionStorage.getItem(USER);

/** Logs in. The token is kept until the tab is closed, and never sent anywhere else. */
export async function logIn(name, password) {
  logOut();
  const { token } = await call('auth/authenticate', { name, password });
  sessionStorage.setItem(TOKEN, token);
  sessionStorage.setItem(USER, name);
}

export function logOut() {
  sessionStorage.removeItem(TOKEN);
  sessionStorage.removeItem(USER);
}

/** Posts a request to a method, or gets a path if there is no request. */
async function send(method, request, signal) {
  const headers = { 'content-type': 'application/json' };
  const token = sessionStorage.getItem(TOKEN);
  if (token) headers.authorization = token;
  let response;
  try {
    response = await (request ? fetch(`v3/${method}`, { method: 'POST', headers, body: JSON.stringify(request), signal }) : fetch(method, { headers, signal }));
  } catch (error) {
    if (signal?.aborted) throw error;
    throw new CallError('This member does not answer.', 'unreachable');
  }
  if (response.ok) return response;
  const text = await response.text();
  let error;
  try {
    error = JSON.parse(text);
  } catch {
    throw new CallError(text.trim() || `HTTP status ${response.status}`, response.status === 404 ? 'missing' : undefined);
  }
  throw new CallError(error.message, error.code);
}

/** Calls a method, such as `kv/range`. */
export async function call(method, request = {}, signal = undefined) {
  return (await send(method, request, signal)).json();
}

/** Keys and bytes below a prefix, and the callers of this member. */
export async function usage(prefix, signal) {
  const escaped = [...prefix].map((byte) => `%${byte.charCodeAt(0).toString(16).padStart(2, '0')}`).join('');
  return (await send(`usage?prefix=${escaped}`, null, signal)).json();
}

/** The messages of a stream, such as `watch`. */
export async function* stream(method, request, signal) {
  const response = await send(method, request, signal);
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  for (;;) {
    const { value, done } = await reader.read();
    if (done) return;
    const lines = (rest + value).split('\n');
    rest = lines.pop();
    for (const line of lines.filter(Boolean)) {
      const { result, error } = JSON.parse(line);
      if (error) throw new CallError(error.message, error.code);
      yield result;
    }
  }
}

/** The events of a range from a revision on. Continues after broken connections, until `signal` ends it. */
export async function* watch(range, signal, revision) {
  let next = revision;
  while (!signal.aborted) {
    try {
      const request = { create_request: { ...range, start_revision: String(next) } };
      for await (const response of stream('watch', request, signal)) {
        if (response.canceled) {
          // The missed changes are forgotten already.
          if (!response.compact_revision) throw new CallError(response.cancel_reason ?? 'The watch was canceled.');
          next = Number(response.compact_revision);
          break;
        }
        if (!response.events) continue;
        // The revision of the header may be ahead of events that are still to come.
        next = Number(response.events.at(-1).kv.mod_revision) + 1;
        yield response.events;
      }
    } catch (error) {
      if (signal.aborted) return;
      if (error instanceof CallError && error.code !== 'unreachable' && error.code !== 14) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, 1000));
  }
}

/** What the user may do. */
export class Rights {
  constructor(permissions) {
    /** `null` means everything. */
    this.permissions = permissions;
  }

  /** Whether the user may change members, users and the like. */
  get isRoot() {
    return this.permissions === null;
  }

  mayWrite(key) {
    const covers = ({ permType, key: low = '', range_end: end = '' }) => {
      const [from, to] = [atob(low), atob(end)];
      const inside = to === '' ? key === from : key >= from && (to === '\0' || key < to);
      return inside && (permType === 'WRITE' || permType === 'READWRITE');
    };
    return this.isRoot || this.permissions.some(covers);
  }

  /** The ranges that the user may read. */
  get readable() {
    return (this.permissions ?? []).filter(({ permType }) => permType !== 'WRITE');
  }
}

/** Finds out what the user may do, or that of ferroctl if it is the `relay`. */
export async function rights(relay) {
  const name = relay ? relay.user : user();
  // Without authentication, everybody may do everything. The user of a certificate is not known here, so the server will refuse.
  if (!name || (relay && !(await call('auth/status')).enabled)) return new Rights(null);
  const { roles = [] } = await call('auth/user/get', { name });
  if (roles.includes('root')) return new Rights(null);
  const all = await Promise.all(roles.map((role) => call('auth/role/get', { role })));
  return new Rights(all.flatMap(({ perm = [] }) => perm.map((one) => ({ permType: 'READ', ...one }))));
}

/** Writes a key if it was not changed since `revision`; 0 means that it must not exist. Returns the current state if it was. */
export async function writeIfUnchanged(key, revision, operation) {
  const field = revision ? { target: 'MOD', mod_revision: String(revision) } : { target: 'CREATE', create_revision: '0' };
  const answer = await call('kv/txn', {
    compare: [{ key: toBase64(key), result: 'EQUAL', ...field }],
    success: [operation],
    failure: [{ request_range: { key: toBase64(key) } }],
  });
  if (answer.succeeded) return { written: true, revision: Number(answer.header.revision) };
  return { written: false, current: answer.responses[0].response_range.kvs?.[0] ?? null };
}

// What an administrator does with the cluster and its members. Each action explains its effect before it runs.

import { call } from './api.js';
import { ask, button, field, h } from './dom.js';
import { counted } from './units.js';

/** Ids are hexadecimal, except in the API. */
const decimal = (id) => BigInt(`0x${id}`).toString();

/** A button that asks the question, and then makes the call. The next answer of the server shows the effect. */
function action({ attempt }, label, question, send, attributes) {
  const act = async () => {
    const values = await ask({ action: label, ...question });
    if (values) await attempt(() => send(values));
  };
  return button(label, act, attributes);
}

// Some calls work only on the member that they concern. ferroctl reaches all, a member only itself.
const reaches = (cluster, id) => Boolean(cluster.relay) || cluster.local === id;
const callAt = (cluster, id, method, request) => call(cluster.relay ? `${method}?member=${id}` : method, request);

function elsewhere(cluster, id, label) {
  const member = cluster.member(id);
  const url = member?.client_urls.find((one) => /^https?:/.test(one));
  return url && member.program === 'ferrod' && h('a', { href: `${url}/dashboard#cluster` }, `${label} on its dashboard`);
}

const hasMembersFile = (cluster) => cluster.members.some(({ report }) => report?.autopilot);

function disarm(view, kind) {
  const text = kind === 'NOSPACE' ? 'Writes are accepted again at once. If the database is still full, the alarm comes back.' : 'Writes are accepted again although the members may differ.';
  const send = async () => {
    const { alarms = [] } = await call('maintenance/alarm', { action: 'GET' });
    for (const raised of alarms.filter(({ alarm }) => alarm === kind)) await call('maintenance/alarm', { ...raised, action: 'DEACTIVATE' });
  };
  return action(view, `Disarm ${kind}`, { title: `Disarm ${kind}?`, text, action: 'Disarm', danger: true }, send, { class: 'danger' });
}

function add(view) {
  const question = {
    title: 'Add a member',
    text: 'Add it here first, then start it with --initial-cluster-state=existing. A learner receives all data without a vote, so a mistake in its address does no harm.',
    action: 'Add',
    fields: [
      field('Peer URL', { name: 'url', type: 'url', placeholder: 'http://10.0.0.4:2380', required: true }),
      field('Kind', { name: 'kind' }, h('option', { value: 'learner' }, 'Learner, to be promoted later'), h('option', { value: 'voter' }, 'Voter')),
    ],
  };
  return action(view, 'Add a member', question, ({ url, kind }) => call('cluster/member/add', { peerURLs: [url], isLearner: kind === 'learner' }));
}

async function compact() {
  const { header } = await call('kv/range', { key: 'AA==', limit: '1', keys_only: true });
  const values = await ask({
    title: 'Compact the history?',
    text: 'Older values of all keys are forgotten up to this revision. Current values stay. Watches that have not come this far fail.',
    action: 'Compact',
    danger: true,
    fields: [field('Up to revision', { name: 'revision', type: 'number', min: 1, max: header.revision, value: header.revision, required: true })],
  });
  if (values) await call('kv/compaction', values);
}

/** The actions above the members. `view` has the `cluster`, and `attempt`, which shows errors. */
export function clusterActions(view) {
  const { cluster, attempt } = view;
  return [
    [...new Set(cluster.alarms.map(({ kind }) => kind))].map((kind) => disarm(view, kind)),
    button('Compact the history', () => attempt(compact)),
    hasMembersFile(cluster) ? h('span', { class: 'hint' }, 'To add or retire a member, edit the members file.') : add(view),
    !reaches(cluster, cluster.leader) && elsewhere(cluster, cluster.leader, 'Move the leader'),
  ];
}

function removal(cluster, id) {
  const voters = cluster.members.filter((member) => !member.is_learner && member.id !== id);
  const running = voters.filter((member) => cluster.isReachable(member.id)).length;
  const spare = running - Math.floor(voters.length / 2) - 1;
  const afterwards = ['that is no majority', 'if another one fails, nothing can be written'][Math.max(spare + 1, 0)] ?? `the cluster then survives the loss of ${spare}`;
  const effect = hasMembersFile(cluster) ? 'It sets its data aside, and joins again if the members file lists it.' : 'It stops, and its data directory is of no use any more.';
  return { title: `Remove ${cluster.name(id)}?`, text: `${effect} ${counted(voters.length, 'voter')} will be left, with ${running} running; ${afterwards}.`, danger: true };
}

/** The actions on the card of a member. */
export function memberActions(view, { id, is_learner: isLearner, program }) {
  const { cluster } = view;
  const name = cluster.name(id);
  const own = (label, question, send) => action(view, label, question, send, { 'aria-label': `${label}: ${name}`, class: question.danger && 'danger' });
  const lead = { title: `Make ${name} the leader?`, text: 'Writes pause for a few milliseconds until it leads. Nothing is lost.' };
  const promote = { title: `Promote ${name}?`, text: 'The learner gets a vote. This is refused until it has caught up with the leader.' };
  const meanwhile = program === 'ferrod' ? 'ferrod goes on serving' : 'etcd serves nothing';
  const defragment = { title: `Defragment ${name}?`, text: `The free space in its database is returned to the disk. ${meanwhile} meanwhile.` };
  const mayLead = !isLearner && cluster.leader !== id && reaches(cluster, cluster.leader);
  return [
    cluster.isReachable(id) && [
      mayLead && own('Make leader', lead, () => callAt(cluster, cluster.leader, 'maintenance/transfer-leadership', { targetID: decimal(id) })),
      isLearner && own('Promote', promote, () => call('cluster/member/promote', { ID: decimal(id) })),
      reaches(cluster, id) ? own('Defragment', defragment, () => callAt(cluster, id, 'maintenance/defragment')) : elsewhere(cluster, id, 'Defragment'),
    ],
    cluster.members.length > 1 && own('Remove', removal(cluster, id), () => call('cluster/member/remove', { ID: decimal(id) })),
  ];
}

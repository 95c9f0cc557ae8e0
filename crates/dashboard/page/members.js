// The members of the cluster, and what an administrator does with them.

import { call } from './api.js';
import { continuousBackup } from './backup.js';
import { append, ask, button, field, h } from './dom.js';
import { count, counted, size, span } from './units.js';

export const title = 'Cluster';

/** Certificates that expire within this time are shown as a warning, in seconds. */
const EXPIRES_SOON = 30 * 86400;
/** Entries behind the leader that are normal under load. */
const LAG = 1000;

const hex = (id) => BigInt(id).toString(16);
const named = (member) => member.name || hex(member.ID);

export async function show({ main, cluster, live, may, signal, attempt, again }) {
  const { members } = await call('cluster/member/list', {}, signal);
  members.sort((a, b) => named(a).localeCompare(named(b)));
  const { alarms = [] } = await call('maintenance/alarm', { action: 'GET' }, signal);
  const report = (member) => cluster.member(hex(member.ID))?.report;
  const isReachable = (member) => cluster.isReachable(hex(member.ID));
  const leads = (member) => cluster.leader === hex(member.ID);
  const isLocal = (member) => cluster.local === hex(member.ID);

  /** Asks, does it, and shows the new state. */
  const act = (question, method, request) => async () => {
    const values = await ask(question);
    if (values && (await attempt(() => call(method, request(values))))) again();
  };
  /** Some calls work only on the member that they concern. */
  const elsewhere = (member, label) => {
    const url = member?.clientURLs?.[0];
    return url && h('a', { href: `${url}/dashboard#cluster` }, `${label} on its dashboard`);
  };

  const alarm = ({ memberID, alarm: kind }) => {
    const member = members.find(({ ID }) => ID === memberID);
    const advice = {
      NOSPACE: 'The database has reached its quota, so only reads and deletions work. See under Usage what fills it, delete keys, compact, and then disarm the alarm.',
      CORRUPT: 'The data of this member differ from the others. Remove it, delete its data directory, and add it again.',
    }[kind];
    const question = {
      title: `Disarm ${kind}?`,
      text: kind === 'NOSPACE' ? 'Writes are accepted again at once. If the database is still full, the alarm comes back.' : 'Writes are accepted again although the members may differ.',
      action: 'Disarm',
      danger: true,
    };
    const disarm = act(question, 'maintenance/alarm', () => ({ action: 'DEACTIVATE', memberID, alarm: kind }));
    return h(
      'div',
      { class: 'verdict problem' },
      h('p', {}, `Alarm ${kind} of ${member ? named(member) : hex(memberID ?? 0)}. ${advice ?? ''}`),
      may.isRoot && button('Disarm', disarm, { 'aria-label': `Disarm ${kind}` }),
    );
  };

  const moveLeader = (member) => {
    if (leads(member) || member.isLearner) return null;
    const leader = members.find(leads);
    if (!leader || !isLocal(leader)) return null;
    const question = {
      title: `Make ${named(member)} the leader?`,
      text: 'Writes pause for a few milliseconds until it leads. Nothing is lost.',
      action: 'Move the leader',
    };
    return button('Make leader', act(question, 'maintenance/transfer-leadership', () => ({ targetID: member.ID })), { 'aria-label': `Make leader: ${named(member)}` });
  };
  const moveElsewhere = () => {
    const leader = members.find(leads);
    return leader && !isLocal(leader) && members.length > 1 && elsewhere(leader, 'Move the leader');
  };
  const remove = (member) => {
    const voters = members.filter(({ isLearner }) => !isLearner).length - (member.isLearner ? 0 : 1);
    const spare = Math.ceil(voters / 2) - 1;
    const afterwards = spare > 0 ? `the cluster then survives the loss of ${spare}` : 'if another one fails, nothing can be written';
    const question = {
      title: `Remove ${named(member)}?`,
      text: `It stops, and its data directory is of no use any more. ${counted(voters, 'voter')} will be left; ${afterwards}.`,
      action: 'Remove',
      danger: true,
    };
    return button('Remove', act(question, 'cluster/member/remove', () => ({ ID: member.ID })), { class: 'danger', 'aria-label': `Remove ${named(member)}` });
  };
  const promote = (member) => {
    const question = { title: `Promote ${named(member)}?`, text: 'The learner gets a vote. This is refused until it has caught up with the leader.', action: 'Promote' };
    return member.isLearner && button('Promote', act(question, 'cluster/member/promote', () => ({ ID: member.ID })), { 'aria-label': `Promote ${named(member)}` });
  };
  const defragment = (member) => {
    if (!isLocal(member)) return elsewhere(member, 'Defragment');
    const question = { title: `Defragment ${named(member)}?`, text: 'The free space in its database is returned to the disk. ferrod goes on serving meanwhile.', action: 'Defragment' };
    return button('Defragment', act(question, 'maintenance/defragment', () => ({})), { 'aria-label': `Defragment ${named(member)}` });
  };

  const facts = {
    Version: ({ version }) => version,
    Database: ({ db_bytes, db_used_bytes, quota_bytes }) => `${size(db_used_bytes)} used of ${size(db_bytes)}${quota_bytes > 0 ? `, quota ${size(quota_bytes)}` : ''}`,
    Lag: ({ applied }) => {
      const newest = Math.max(...cluster.members.map((one) => one.report?.committed ?? 0));
      return newest - applied < LAG ? 'none' : `${count(newest - applied)} entries`;
    },
    Certificate: ({ certificate_expires: at }) => {
      if (!at) return 'none';
      const left = at - cluster.time;
      return left < 0 ? 'has expired' : `expires in ${span(left)}${left < EXPIRES_SOON ? ' – renew it' : ''}`;
    },
    'Last backup': ({ last_backup: at, continuous_backup: continuous }) => {
      if (at) return `${span(cluster.time - at)} ago`;
      return continuous ? 'see the continuous backup' : 'none by this member';
    },
  };
  const program = (member) => {
    const seen = cluster.member(hex(member.ID));
    return seen?.program === 'etcd' ? `etcd ${seen.version}` : (seen?.program ?? '–');
  };
  const foundEqual = (member) => {
    const at = cluster.member(hex(member.ID))?.equal_at;
    return at ? `${span(cluster.time - at)} ago` : 'not compared by this member';
  };
  const waiting = () => cluster.waiting.length > 0 && h('p', { class: 'verdict' }, `Off until the last etcd has left: ${cluster.waiting.join('; ')}.`);
  const row = (name, content) => h('div', {}, h('dt', {}, name), h('dd', {}, content));
  const backup = () => continuousBackup(cluster);
  const backupShape = () => backup() && [backup().level, Object.keys(backup().facts)];
  const backupCard = (live) =>
    backup() &&
    h(
      'section',
      { class: 'card', 'aria-label': 'Continuous backup' },
      h('h2', {}, 'Continuous backup'),
      h('p', { class: `verdict ${backup().level}` }, live.text(() => backup().text)),
      h('dl', { class: 'facts' }, Object.keys(backup().facts).map((name) => row(name, live.text(() => backup().facts[name])))),
    );
  const card = (live, member) =>
    h(
      'section',
      { class: 'card member' },
      h(
        'h2',
        {},
        named(member),
        ' ',
        live.part(
          () => [leads(member), isReachable(member)],
          () => [
            member.isLearner && h('span', { class: 'badge' }, 'learner'),
            leads(member) && h('span', { class: 'badge leader' }, 'leader'),
            !isReachable(member) && h('span', { class: 'badge problem' }, 'not reachable'),
          ],
          'span',
        ),
      ),
      h(
        'dl',
        { class: 'facts' },
        row('ID', hex(member.ID)),
        row('Program', live.text(() => program(member))),
        !isLocal(member) && row('Found equal', live.text(() => foundEqual(member))),
        Object.entries(facts).map(([name, fact]) => row(name, live.text(() => (report(member) ? fact(report(member)) : '–')))),
        row('For clients', (member.clientURLs ?? ['–']).join(', ')),
        row('For members', (member.peerURLs ?? ['–']).join(', ')),
      ),
      may.isRoot &&
        live.part(
          () => [cluster.leader, cluster.local],
          () => h('div', { class: 'actions' }, moveLeader(member), promote(member), defragment(member), remove(member)),
        ),
    );

  const compact = async () => {
    const { header } = await call('kv/range', { key: 'AA==', limit: '1', keys_only: true });
    const question = {
      title: 'Compact the history?',
      text: 'Older values of all keys are forgotten up to this revision. Current values stay. Watches that have not come this far fail.',
      action: 'Compact',
      danger: true,
      fields: [field('Up to revision', { name: 'revision', type: 'number', min: 1, max: header.revision, value: header.revision, required: true })],
    };
    await act(question, 'kv/compaction', ({ revision }) => ({ revision }))();
  };
  const add = act(
    {
      title: 'Add a member',
      text: 'Add it here first, then start it with --initial-cluster-state=existing. A learner receives all data without a vote, so a mistake in its address does no harm.',
      action: 'Add',
      fields: [
        field('Peer URL', { name: 'url', type: 'url', placeholder: 'http://10.0.0.4:2380', required: true }),
        field('Kind', { name: 'kind' }, h('option', { value: 'learner' }, 'Learner, to be promoted later'), h('option', { value: 'voter' }, 'Voter')),
      ],
    },
    'cluster/member/add',
    ({ url, kind }) => ({ peerURLs: [url], isLearner: kind === 'learner' }),
  );

  append(
    main,
    h('div', {}, alarms.map(alarm)),
    live.part(() => cluster.waiting.length, waiting),
    may.isRoot &&
      h(
        'div',
        { class: 'actions' },
        button('Add a member', add),
        button('Compact the history', () => attempt(compact)),
        live.part(() => [cluster.leader, cluster.local], moveElsewhere),
      ),
    live.part(
      () => members.length,
      (inside) => h('div', { class: 'members' }, members.map((member) => card(inside, member))),
    ),
    live.part(backupShape, backupCard),
  );
}

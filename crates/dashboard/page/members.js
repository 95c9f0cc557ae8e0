// The members of the cluster. They come from the reports, so the view needs neither a login nor a quorum.

import { rights } from './api.js';
import { continuousBackup } from './backup.js';
import { append, h } from './dom.js';
import { badges, findingList } from './findings.js';
import { clusterActions, memberActions } from './member-actions.js';
import { count, size, span } from './units.js';

export const title = 'Cluster';

function certificate(expires, time) {
  if (!expires) return 'none';
  return expires < time ? 'has expired' : `expires in ${span(expires - time)}`;
}

function lastBackup({ last_backup: at, continuous_backup: continuous }, time) {
  if (at) return `${span(time - at)} ago`;
  return continuous ? 'continuous' : 'none by this member';
}

/** The rows of a member's card. All cards have the same ones, so that they line up; what is not known is left empty. */
function facts({ time, local }, { id, program, version, report, equal_at: equalAt, client_urls: clients, peer_urls: peers }) {
  const quota = (used, all) => (all > 0 ? `${size(all)}, ${Math.floor((100 * used) / all)}% used` : 'none');
  const tellsAll = program === 'ferrod' && report;
  return {
    ID: id,
    Program: `${program} ${(program === 'etcd' ? version : report?.release) ?? ''}`,
    'etcd API': report?.version ?? version,
    Database: report && `${size(report.db_used_bytes)} (file: ${size(report.db_bytes)})`,
    // etcd also counts the free pages of its file.
    Quota: report && quota(program === 'etcd' ? report.db_bytes : report.db_used_bytes, report.quota_bytes),
    'Applied index': report && count(report.applied),
    'Found equal': equalAt ? `${span(time - equalAt)} ago` : id !== local && 'not compared yet',
    Certificate: tellsAll && certificate(report.certificate_expires, time),
    'Last backup': tellsAll && lastBackup(report, time),
    'For clients': clients.join(', '),
    'For members': peers.join(', '),
  };
}

/** A list of the rows that `compute` returns by their names. */
function rows(live, compute) {
  const row = (name) => h('div', {}, h('dt', {}, name), h('dd', {}, live.text(() => compute()[name] || '–')));
  return h('dl', { class: 'facts' }, Object.keys(compute()).map(row));
}

export async function show(view) {
  const { main, cluster, live } = view;
  let mayAct = false;
  const situation = () => [mayAct && cluster.reachable, cluster.leader, cluster.alarms, cluster.members.map(({ id, is_learner }) => [is_learner, cluster.isReachable(id)])];
  const actions = (live, build) => live.part(situation, () => mayAct && cluster.reachable && cluster.leader && h('div', { class: 'actions' }, build()));
  const card = (live) => ({ id }) =>
    h(
      'section',
      { class: 'card member' },
      h('h2', {}, cluster.name(id), ' ', badges(cluster, live, id)),
      rows(live, () => facts(cluster, cluster.member(id))),
      actions(live, () => memberActions(view, cluster.member(id))),
    );
  const waiting = () => cluster.waiting.length > 0 && h('p', { class: 'hint' }, `Off until the last etcd has left: ${cluster.waiting.join('; ')}.`);
  const backup = () => continuousBackup(cluster);
  const backupCard = (live) => backup() && h('section', { class: 'card', 'aria-label': 'Continuous backup' }, h('h2', {}, 'Continuous backup'), rows(live, backup));

  append(
    main,
    findingList(cluster, live),
    live.part(() => cluster.waiting.length, waiting),
    actions(live, () => clusterActions(view)),
    live.part(
      () => cluster.members.map(({ id, name }) => [id, name]),
      (inside) => h('div', { class: 'cards members' }, cluster.members.map(card(inside))),
    ),
    live.part(() => Boolean(backup()), backupCard),
  );
  await live.until(() => cluster.hasQuorum);
  mayAct = (await rights(cluster.relay)).isRoot;
  live.update();
}

// Shows the findings that come with each answer, the worst first. The rules are in `src/findings.rs`.

import { h } from './dom.js';
import { clock, counted } from './units.js';

/** Backticks enclose what the operator can type. */
const withCode = (text) => text.split('`').map((part, at) => (at % 2 ? h('code', {}, part) : part));

/** What is shown: the findings, or that they are no longer known. */
function current({ reachable, relay, time, findings, members }) {
  if (!reachable) {
    const [who, remedy] = relay ? ['ferroctl', 'Run `ferroctl dashboard` again'] : ['This member', 'Open the dashboard of another member, or run `ferroctl doctor`'];
    return [{ severity: 'problem', summary: `${who} does not answer.`, advice: `${time ? `This page shows the state of ${clock(time)}. ` : ''}${remedy}.` }];
  }
  return findings.length ? findings : [{ severity: 'good', summary: `Examined ${counted(members.length, 'member')}: no problems, no warnings.`, advice: '' }];
}

/** Findings of one kind with the same advice share a box. */
function grouped(findings) {
  const groups = [];
  for (const { summary, ...finding } of findings) {
    const last = groups.at(-1);
    if (last && last.id === finding.id && last.advice === finding.advice) last.summaries.push(summary);
    else groups.push({ ...finding, summaries: [summary] });
  }
  return groups;
}

/** The list of findings. Only changed texts are replaced, so that a command can be selected and copied. */
export function findingList(cluster, live) {
  const groups = () => grouped(current(cluster));
  const item = (inside) => ({ severity, id, summaries, advice }, at) => {
    const now = () => groups()[at];
    const summary = (_, line) =>
      h('p', { class: 'summary', 'data-id': id }, severity !== 'good' && h('span', { class: 'severity' }, severity), ' ', inside.text(() => now().summaries[line]));
    return h('li', { class: `verdict ${severity}` }, summaries.map(summary), advice && h('p', {}, inside.part(() => now().advice, () => withCode(now().advice), 'span')));
  };
  return live.part(
    () => groups().map(({ severity, id, summaries }) => [severity, id, summaries.length]),
    (inside) => h('ul', { class: 'findings', 'aria-label': 'Findings' }, groups().map(item(inside))),
  );
}

/** The state in a few words for the top of each view, with its severity. */
export function headline(cluster) {
  const [{ severity, id }] = current(cluster);
  if (!cluster.reachable) return { severity, text: 'No connection' };
  if (id === 'no-quorum') return { severity, text: 'No quorum' };
  const count = cluster.findings.filter((finding) => finding.severity === severity).length;
  const leader = cluster.leader && `Leader ${cluster.name(cluster.leader)}${cluster.term ? `, term ${cluster.term}` : ''}`;
  return { severity, text: [leader, count && counted(count, severity)].filter(Boolean).join(' · ') };
}

/** The role and the state of a member, for the heading of its card. */
export function badges(cluster, live, id) {
  const isIll = () => cluster.findings.some(({ member, severity }) => member === cluster.name(id) && severity === 'problem');
  const all = () => [
    cluster.member(id).is_learner && ['learner', ''],
    cluster.leader === id && ['leader', 'leader'],
    isIll() && [cluster.member(id).report ? 'problem' : 'no answer', 'problem'],
  ].filter(Boolean);
  return live.part(all, () => all().map(([text, kind]) => h('span', { class: `badge ${kind}` }, text)), 'span');
}

// The first view: the findings, the load, how long the leader needs to commit, and what takes the time.

import { chart, linear, logarithmic } from './chart.js';
import { apply, commit, replicate, sync } from './cluster.js';
import { append, h } from './dom.js';
import { badges, findingList } from './findings.js';
import { count, duration, moment, size } from './units.js';

export const title = 'Overview';

const NOTHING = 'No measurements in the last hour.';
const REDRAW_SECONDS = 5;

const rate = (perSecond) => count(perSecond.toFixed(perSecond < 10 ? 1 : 0));

export function show({ main, cluster, live }) {
  const name = (id) => cluster.name(id);

  /** A heading, numbers by their names, and the chart of what `plot` returns. `where` tells charts apart for a screen reader. */
  const measured = (live, label, numbers, plot, { where = '', missing = () => NOTHING } = {}) => {
    const big = !where;
    const number = ([what, text]) => h('div', {}, h('dt', { class: what }, what), h('dd', {}, live.text(text)));
    const draw = () => {
      const plotted = plot();
      if (!plotted.points.length) return h('p', { class: 'chart hint' }, missing());
      const { time: end, span, slotSeconds, leaderChanges: changes } = cluster;
      return chart({ ...plotted, big, name: `${label}${where}`, end, span, slotSeconds, changes });
    };
    const version = () => [Math.floor(cluster.time / REDRAW_SECONDS), cluster.leaderChanges.length];
    const heading = h(big ? 'h2' : 'h3', {}, label);
    return h('section', { class: big ? 'card measured' : 'measured' }, heading, h('dl', { class: 'numbers' }, Object.entries(numbers).map(number)), live.part(version, draw));
  };
  const latency = (live, label, series, options) => {
    const all = ['p50', 'p99', 'max'];
    const numbers = Object.fromEntries(all.map((what) => [what, () => duration(cluster.latency(series)[what] || null)]));
    const describe = (point) => all.map((what) => `${what} ${duration(point[what])}`).join(', ');
    // All charts have the same scale, so that they can be compared.
    const plot = () => ({ points: cluster.points(series), fields: ['p99', 'p50'], describe, scale: logarithmic(cluster.longest) });
    return measured(live, label, numbers, plot, options);
  };
  const activity = (live, label, field, text, base) => {
    const values = () => cluster.activity.map((point) => point[field]);
    const number = (choose) => () => (values().length ? text(choose(values())) : '–');
    const numbers = { now: number((all) => all.at(-1)), max: number((all) => Math.max(...all)) };
    const plot = () => ({ points: cluster.activity, fields: [field], describe: (point) => text(point[field]), scale: linear(Math.max(...values()), text, base) });
    return measured(live, label, numbers, plot);
  };
  const member = (live) => ({ id }) => {
    const where = `: ${name(id)}`;
    const missing = () => {
      const { program, report } = cluster.member(id);
      if (program === 'etcd') return 'etcd keeps no history.';
      return report ? NOTHING : 'The member does not answer.';
    };
    return h(
      'section',
      { class: 'card' },
      h('h2', {}, name(id), ' ', badges(cluster, live, id)),
      latency(live, 'Sync the log', sync(id), { where, missing }),
      latency(live, 'Apply entries', apply(id), { where, missing }),
      cluster.members.length > 1 && latency(live, 'Reach it from the leader', replicate(id), { where, missing: () => (cluster.leader === id ? 'This is the leader.' : NOTHING) }),
    );
  };
  const changes = () => {
    const list = cluster.leaderChanges.toReversed();
    const change = ({ time, leader, term }) => h('li', {}, `${moment(time)}: ${name(leader)}, term ${term}`);
    return list.length ? h('ul', { class: 'plain' }, list.map(change)) : h('p', {}, 'None are known.');
  };

  const content = (live) =>
    cluster.members.length > 0 && [
      h(
        'div',
        { class: 'cards totals' },
        latency(live, 'Commit a proposal', commit(cluster)),
        activity(live, 'Requests per second', 'requests', rate),
        activity(live, 'Database in use', 'bytes', size, 2),
      ),
      h('div', { class: 'cards members' }, cluster.members.map(member(live))),
      h('p', { class: 'hint' }, 'Charts show up to an hour, and latencies on a logarithmic scale. A dashed line is a change of the leader.'),
      h('section', { class: 'card' }, h('h2', {}, 'Changes of the leader'), live.part(() => cluster.leaderChanges, changes)),
    ];
  append(main, findingList(cluster, live), live.part(() => cluster.members.map(({ id }) => [id, name(id)]), content));
}

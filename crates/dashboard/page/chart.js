// Measurements of the last hour as a small chart, with changes of the leader as vertical lines.

import { h, svg } from './dom.js';
import { clock, duration } from './units.js';

const WIDTH = 720;
const HEIGHT = 100;
/** The lower edge of the scale of latencies, in microseconds. */
const LOW = 10;

// A scale has the `share` of the height for a value, the values of its `grid`, and their `label`.

/** A scale for latencies, from 10 µs to a power of ten that is at least 1 s and `highest`. */
export function logarithmic(highest) {
  const decades = Math.ceil(Math.log10(Math.max(highest, 1e6) / LOW));
  const grid = Array.from({ length: decades }, (_, at) => LOW * 10 ** (decades - at));
  return { share: (micros) => Math.log10(Math.max(micros, LOW) / LOW) / decades, grid, label: duration };
}

/** A scale from zero to a round number above `highest`. Sizes are round in the `base` 2. */
export function linear(highest, label, base = 10) {
  const unit = base ** Math.floor(Math.log(Math.max(highest, 1)) / Math.log(base));
  const top = [2, 4, 6, 10].map((times) => times * unit).find((round) => round >= highest);
  return { share: (value) => value / top, grid: [top, top / 2, 0], label };
}

/** The chart of these `fields` of `points`, each for one slot; `end` is the time at the right edge, `span` seconds after the left one. */
export function chart({ points, fields, describe, scale, changes, end, span, slotSeconds, name, big }) {
  const x = (time) => ((time - end + span) / span) * WIDTH;
  const y = (value) => HEIGHT * (1 - scale.share(value));
  const step = (slotSeconds / span) * WIDTH;
  const line = (field) => {
    let last = -Infinity;
    const move = ({ time, [field]: value }) => {
      // Without measurements there is a gap.
      const command = time - last > slotSeconds ? 'M' : 'L';
      last = time;
      return `${command}${x(time).toFixed(1)} ${y(value).toFixed(1)}h${step.toFixed(1)}`;
    };
    return points.map(move).join('');
  };
  const axis = () => [end - span, end].map((time) => h('span', {}, clock(time)));
  const caption = h('figcaption', {}, axis());
  const show = ({ currentTarget, clientX }) => {
    const { left, width } = currentTarget.getBoundingClientRect();
    const time = end - span * (1 - (clientX - left) / width);
    const at = points.find((point) => point.time <= time && time < point.time + slotSeconds);
    caption.textContent = at ? `${clock(at.time)}: ${describe(at)}` : clock(time);
  };
  const recent = changes.filter(({ time }) => time > end - span);
  const drawing = svg(
    'svg',
    { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: 'none', role: 'img', 'aria-label': name, onpointermove: show, onpointerleave: () => caption.replaceChildren(...axis()) },
    scale.grid.map((value) => svg('path', { class: 'grid', d: `M0 ${y(value)}H${WIDTH}` })),
    recent.map(({ time }) => svg('path', { class: 'change', d: `M${x(time)} 0V${HEIGHT}` })),
    fields.map((field) => svg('path', { class: field, d: line(field) })),
  );
  // Not a part of the drawing, which is stretched to the width of the page.
  const label = (value) => {
    const text = h('span', { 'aria-hidden': 'true' }, scale.label(value));
    text.style.top = `${(y(value) / HEIGHT) * 100}%`;
    return text;
  };
  // A small chart has room for every other label.
  const labelled = scale.grid.filter((_, at) => big || at % 2 === 0);
  return h('figure', { class: big ? 'chart big' : 'chart' }, h('div', {}, drawing, labelled.map(label)), caption);
}

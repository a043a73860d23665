// The chart of the cluster's traffic. The labels are HTML, so that they keep their size at any width.
import { $, h, show, svg } from './player/dom.js';
import { clock, rate } from './words.js';

const size = 1000; // of the drawing, in both directions
const minSpan = 30000; // ms
/** @type {(keyof API.Rates)[]} */
const directions = ['in', 'out'];
/** @type {{rates: Sample[], now: number, span: number}} */
let drawn;
/** @type {number | null} */
let pointer = null; // from 0 at the left edge to 1

// ceiling returns the top of the axis in bytes a second: four round steps of bits.
/** @type {(peak: number) => number} */
function ceiling(peak) {
  const step = Math.max(1000, 8 * peak / 4);
  const power = 10 ** Math.floor(Math.log10(step));
  return 4 * power * ([1, 1.5, 2, 2.5, 3, 4, 5, 7.5].find((factor) => factor * power >= step) ?? 10) / 8;
}

// legend shows the rates under the pointer, or else the peaks.
/** @type {() => Child} */
function legend() {
  const { rates, now, span } = drawn;
  const sample = rates.find((r) => pointer !== null && r.at >= now - span * (1 - pointer));
  /** @type {(key: keyof API.Rates) => string} */
  const value = (key) => rate(sample ? sample[key] : Math.max(0, ...rates.map((r) => r[key])));
  return [sample ? clock(sample.at) : 'Peak', directions.map((key) => h('span', { class: `key ${key}` }, `${key} ${value(key)}`))];
}

/** @type {Listener<SVGElement, PointerEvent>} */
function point(event) {
  const { left, width } = event.currentTarget.getBoundingClientRect();
  pointer = event.type === 'pointerleave' ? null : (event.clientX - left) / width;
  show($('legend'), legend());
}

// chart draws samples, oldest first, with an optional note.
/** @type {(rates: Sample[], note: string | false) => HTMLElement} */
export function chart(rates, note) {
  const now = rates.at(-1)?.at ?? Date.now();
  const span = Math.max(minSpan, now - (rates[0]?.at ?? now));
  const top = ceiling(Math.max(0, ...rates.map((r) => Math.max(r.in, r.out))));
  drawn = { rates, now, span };
  /** @type {(r: Sample) => string} */
  const x = (r) => (size - size * (now - r.at) / span).toFixed(1);
  /** @type {(key: keyof API.Rates) => string} */
  const line = (key) => rates.map((r) => `${x(r)},${(size - size * r[key] / top).toFixed(1)}`).join(' ');
  const levels = [1, 0.75, 0.5, 0.25, 0];
  return h('figure', { class: 'card chart' },
    h('figcaption', { class: 'bar' }, h('h2', null, 'Traffic', note && h('small', null, note)), h('span', { id: 'legend', class: 'soft' }, legend())),
    h('div', { class: 'axis y' }, levels.map((level) => h('span', null, rate(top * level).replace('.0 ', ' ')))),
    svg('svg', { viewBox: `0 0 ${size} ${size}`, preserveAspectRatio: 'none', role: 'img', 'aria-label': 'Traffic over time', onpointermove: point, onpointerleave: point },
      levels.map((level) => svg('line', { x2: size, y1: size * level, y2: size * level })),
      rates.length > 0 && svg('polygon', { points: `${x(rates[0])},${size} ${line('out')} ${size},${size}` }),
      directions.map((key) => svg('polyline', { points: line(key), class: key }))),
    h('div', { class: 'axis x' }, [3, 2, 1].map((thirds) => h('span', null, clock(now - span * thirds / 3))), h('span', null, 'now')));
}

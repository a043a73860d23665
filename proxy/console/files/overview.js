// The overview and the event list.
import { h, show, svg, table } from './dom.js';
import { model, totals } from './model.js';
import { clock, number, rate, saying, title } from './words.js';

const tile = (name, value, note) => h('div', { class: 'tile', 'data-name': name },
  h('dt', null, name), h('dd', null, value, note && h('small', null, note)));

export function overview(page) {
  const sum = totals();
  const alive = model.members.filter((m) => m.state === 'alive').length;
  const up = model.origins.filter((o) => o.state === 'up').length;
  const busiest = [...model.traffic.values()].slice(0, 10);
  show(page,
    h('dl', { class: 'tiles' },
      tile('Leader', model.leader || 'none', `${alive} of ${model.members.length} peers alive`),
      tile('In', rate(sum.in)),
      tile('Out', rate(sum.out)),
      tile('Streams', number(model.streams.size), `on ${up} of ${model.origins.length} origins`),
      tile('Sessions', number(sum.sessions))),
    chart(model.rates),
    h('div', { class: 'halves' },
      h('section', null, h('h2', null, 'Busiest streams'), table('Busiest streams', [
        ['Stream', '', (t) => h('a', { href: `#overview/${t.stream}` }, title(t.stream))],
        ['Sessions', 'number', (t) => number(t.sessions)],
        ['In', 'number', (t) => rate(t.in)],
        ['Out', 'number', (t) => rate(t.out)],
      ], busiest)),
      h('section', null, h('h2', null, 'Latest events'), timeline(model.events.slice(0, 10)))));
}

// chart draws the rates of the last minutes, now at its right edge: out as an area, in
// as a line.
function chart(rates) {
  const width = 1000, height = 120;
  const top = Math.max(1, ...rates.map((r) => Math.max(r.in, r.out)));
  const now = rates.at(-1)?.at ?? 0, span = Math.max(60000, now - (rates[0]?.at ?? 0));
  const x = (r) => (width - width * (now - r.at) / span).toFixed(1);
  const points = (key) => rates.map((r) => `${x(r)},${(height - (height - 4) * r[key] / top).toFixed(1)}`);
  const base = rates.length ? [`${width},${height}`, `${x(rates[0])},${height}`] : [];
  return h('figure', { class: 'chart' },
    svg('svg', { viewBox: `0 0 ${width} ${height}`, preserveAspectRatio: 'none', role: 'img', 'aria-label': `rates of the last minutes, up to ${rate(top)}` },
      svg('polygon', { points: [...points('out'), ...base].join(' '), class: 'out' }),
      svg('polyline', { points: points('in').join(' '), class: 'in' })),
    h('figcaption', null, h('span', { class: 'key out' }, 'out'), h('span', { class: 'key in' }, 'in'), `peak ${rate(top <= 1 ? 0 : top)}`));
}

const tone = { 'leader-lost': 'bad', 'origin-down': 'bad', 'replaced': 'warn', 'origin-draining': 'warn', 'leader': 'accent', 'peer-failed': 'bad', 'peer-left': 'warn' };

function timeline(list) {
  return table('Events', [
    ['Time', 'time', (e) => h('time', { datetime: e.at }, clock(e.at))],
    ['Event', '', (e) => h('span', { class: `mark ${tone[e.kind] ?? ''}` }, saying(e.kind))],
    ['Of', '', (e) => e.stream ? h('a', { href: `#events/${e.stream}` }, title(e.stream)) : e.peer ?? e.origin ?? ''],
    ['', 'soft', (e) => [e.from && `from ${e.from}`, e.stream && e.origin && `on ${e.origin}`, e.reason].filter(Boolean).join(', ')],
  ], list);
}

export function events(page) { show(page, h('h2', null, 'Events'), timeline(model.events)); }

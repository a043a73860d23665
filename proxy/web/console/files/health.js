// The health of one stream: verdict, media, the last minutes, and the figures of each leg.
import { table } from './parts.js';
import { h, svg } from './player/dom.js';
import { withoutPort } from './streamroute.js';
import { troubles } from './verdicts.js';
import { counted, number, rate, size } from './words.js';

/** @type {(value: number, digits?: number) => string} */
const rounded = (value, digits = 1) => String(Number(value.toFixed(digits)));
/** @type {(ms: number) => string} */
const time = (ms) => (ms < 1000 ? `${rounded(ms, ms < 10 ? 1 : 0)} ms` : `${rounded(ms / 1000)} s`);
/** @type {(share: number) => string} */
const percent = (share) => `${rounded(100 * share)} %`;
/** @type {(bits: number) => string} */
const bitRate = (bits) => rate(bits / 8);

/** @type {(health: API.Health) => HTMLElement} */
export function verdict({ verdict: code, trouble, live, text, silent }) {
  const tone = (trouble && 'bad') || (code === 'ok' && live && 'good') || 'idle';
  const lacking = silent ?? [];
  return h('p', { id: 'verdict', class: `verdict ${tone}` }, text, lacking.length > 0 && h('small', null, `No figures from ${lacking.join(', ')}.`));
}

/** @type {(track: API.Track) => string} */
const describe = (t) => [
  [t.codec ?? 'unknown codec', t.profile].filter(Boolean).join(' '),
  t.width && `${t.width}×${t.height}`,
  t.frames_per_second && `${rounded(t.frames_per_second, 2)} fps`,
  t.key_frame_interval_seconds && `a key frame every ${rounded(t.key_frame_interval_seconds)} s`,
  t.b_frames && 'B-frames',
  t.sample_rate && `${rounded(t.sample_rate / 1000)} kHz`,
  t.channels && (['mono', 'stereo'][t.channels - 1] ?? counted(t.channels, 'channel')),
  t.bits_per_second && bitRate(t.bits_per_second),
].filter(Boolean).join(', ');

/** @type {(health: API.Health) => Child} */
function media({ media: { tracks = [], encoder }, advice }) {
  /** @type {(name: string, text: string) => Child} */
  const row = (name, text) => [h('dt', null, name), h('dd', { class: 'text' }, text)];
  return h('dl', { class: 'urls', 'aria-label': 'Media' },
    tracks.length ? tracks.map((t) => row(t.kind === 'video' ? 'Video' : 'Audio', describe(t))) : row('Media', 'unknown'),
    encoder && row('Encoder', encoder),
    advice?.map(({ text }) => row('Advice', text)));
}

/**
 * @typedef {object} Figure
 * @property {string} name
 * @property {Exclude<keyof API.HealthPoint, 'verdict'>} key
 * @property {(value: number) => string} format
 * @property {number} floor the least top of the chart, so that harmless noise looks flat
 * @property {string} [evidence] the verdict that this figure explains
 */

/** @type {Figure[]} */
const figures = [
  { name: 'Bit rate', key: 'bit_rate', format: bitRate, floor: 1000 },
  { name: 'Frame rate', key: 'frame_rate', format: (fps) => `${rounded(fps)} fps`, floor: 1 },
  { name: 'Longest pause', key: 'pause_ms', format: time, floor: 1000, evidence: 'encoder-stalls' },
  { name: 'Round trip', key: 'round_trip_ms', format: time, floor: 100, evidence: 'encoder-network' },
  { name: 'Loss', key: 'loss', format: percent, floor: 0.05, evidence: 'encoder-network' },
  { name: 'Peer delay', key: 'peer_delay_ms', format: time, floor: 500, evidence: 'peer-overloaded' },
  { name: 'Origin backlog', key: 'origin_backlog_ms', format: time, floor: 1000, evidence: 'origin-slow' },
  { name: 'Viewers behind', key: 'behind', format: number, floor: 4, evidence: 'viewers-slow' },
];

const chartHeight = 100; // of the drawing; its width is one unit for each step
const minSeconds = 300; // of the charts

// smallChart draws one figure as steps, with the newest at the right. An unknown value leaves a gap.
/** @type {(figure: Figure, points: API.HealthPoint[], steps: number, now: string) => HTMLElement} */
function smallChart({ name, key, format, floor, evidence }, points, steps, now) {
  const values = points.map((p) => p[key]);
  const known = values.filter((value) => value !== undefined);
  const peak = Math.max(0, ...known);
  const first = steps - points.length;
  const path = values.map((value, i) => {
    if (value === undefined) return '';
    const y = chartHeight * (1 - value / Math.max(floor, peak));
    return `${values[i - 1] === undefined ? 'M' : 'L'}${first + i},${y.toFixed(1)}h1`;
  });
  const troubled = points.map((p, i) => (troubles[p.verdict] ? `M${first + i},0h1v${chartHeight}h-1z` : ''));
  const last = values.at(-1);
  return h('figure', { class: evidence === now ? 'spark fault' : 'spark' },
    h('figcaption', null, h('small', null, name), h('strong', null, last === undefined ? 'unknown' : format(last))),
    svg('svg', { viewBox: `0 0 ${steps} ${chartHeight}`, preserveAspectRatio: 'none', role: 'img', 'aria-label': `${name} over time` },
      svg('path', { class: 'troubled', d: troubled.join('') }), svg('path', { class: 'line', d: path.join('') })),
    h('small', null, known.length > 0 && `peak ${format(peak)}`));
}

/** @type {(health: API.Health) => Child} */
function charts({ history: { step, points }, verdict: now }) {
  if (!points?.length) return null;
  const steps = Math.max(points.length, Math.ceil(minSeconds / step));
  const hadTrouble = points.some((p) => troubles[p.verdict]);
  return [
    h('div', { class: 'bar' }, h('h3', null, `The last ${counted(Number(rounded(steps * step / 60)), 'minute')}`), hadTrouble && h('small', null, 'shaded: in trouble')),
    h('div', { class: 'sparks' }, figures.map((figure) => smallChart(figure, points, steps, now))),
  ];
}

/** @type {(health: API.Health) => Child} */
function legs({ encoder, origin, worst_viewers: viewers }) {
  const rows = [
    ...encoder ? [{ ...encoder, name: 'publisher → peer', note: '' }] : [],
    ...origin ? [{ ...origin, name: 'peer → origin', note: '' }] : [],
    ...(viewers ?? []).map((v) => ({ ...v, name: withoutPort(v.name), note: `${v.protocol} viewer${v.behind ? ', behind' : ''}` })),
  ];
  /** @type {(name: string, key: Exclude<keyof API.Leg, 'name'>, format: (value: number) => string) => Column<API.Leg>} */
  const column = (name, key, format) => [name, 'number', (leg) => {
    const value = leg[key];
    return value === undefined ? h('span', { class: 'soft' }, 'unknown') : format(value);
  }];
  return rows.length > 0 && h('div', { class: 'fleet legs' }, table('Legs', [
    ['Leg', 'text lead', (leg) => [leg.name, leg.note && h('small', null, leg.note)]],
    column('Pauses', 'pauses', number),
    column('Speed', 'speed', (speed) => `${speed.toFixed(2)}×`),
    column('Lag', 'lag_ms', time),
    column('Round trip', 'round_trip_ms', time),
    column('Loss', 'loss', percent),
    column('Backlog', 'backlog_bytes', size),
  ], rows));
}

// evidence is all that stands below the route.
/** @type {(health: API.Health) => Child} */
export const evidence = (health) => [health.live && media(health), charts(health), legs(health)];

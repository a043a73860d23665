// The stream list. Only the visible rows are rendered.
import { originTable, peerTable, setup } from './fleet.js';
import { model, originName, originsOf, stateOf } from './model.js';
import { commas, filterField, link, matcher, originLink, searchable, state, streamLink } from './parts.js';
import { $, h, show } from './player/dom.js';
import { asGBK, exactName, title } from './player/names.js';
import { firstStream } from './player/setup.js';
import { route, setParams } from './route.js';
import { ago, known, number, rate } from './words.js';

/** @typedef {{id: string, kind?: 'number', key: (p: Stream) => string | number, cell: (p: Stream) => Child}} ListColumn */
/** @typedef {{column: ListColumn, descending: boolean}} Order */

const spare = 10; // rows rendered above and below the visible ones

/** @type {(p: Stream) => API.StreamTraffic | undefined} */
const traffic = (p) => model.traffic.get(p.stream);
/** @type {(p: Stream) => string} */
const nameOf = (p) => (p.title ??= title(p.stream));
// figure is a column whose value may be unknown: peers report only their busiest streams.
/** @type {(id: keyof API.Traffic, format: (n?: number) => string) => ListColumn} */
const figure = (id, format) => ({ id, kind: 'number', key: (p) => traffic(p)?.[id] ?? 0, cell: (p) => known(format, traffic(p)?.[id], model.unlisted > 0) });
const foundMark = () => h('span', { class: 'soft', title: 'It came to this origin without srsx.' }, ' (found)');
/** @type {ListColumn[]} */
const columns = [
  { id: 'stream', key: nameOf, cell: (p) => streamLink(p.stream) },
  { id: 'state', key: (p) => `${model.trouble.has(p.stream) ? 0 : 1} ${stateOf(p)}`, cell: (p) => state(stateOf(p)) },
  { id: 'origin', key: (p) => originName(p.origin), cell: (p) => [commas(originsOf(p).map((id) => originLink(id))), p.source === 'origin' && foundMark()] },
  figure('sessions', number),
  figure('in', rate),
  figure('out', rate),
  { id: 'age', kind: 'number', key: (p) => -Date.parse(p.placed_at), cell: (p) => ago(p.placed_at) },
];

/** @type {{rows: Stream[], at: number, params: string | null}} */
const view = { rows: [], at: 0, params: null };

// orderOf reads the parameter sort: a column, after a minus sign for descending order.
/** @type {(params: Params) => Order} */
const orderOf = ({ sort = '' }) => ({ column: columns.find(({ id }) => id === sort.replace('-', '')) ?? columns[0], descending: sort.startsWith('-') });

/** @type {(params: Params) => Stream[]} */
function select({ q, origin, peer }) {
  const matches = matcher(q);
  /** @type {(p: Stream) => string} */
  const textOf = (p) => (p.text ??= searchable(nameOf(p), p.stream.includes('%') ? [p.stream, exactName(p.stream), asGBK(p.stream)] : '', originsOf(p).map(originName), originsOf(p)));
  return [...model.streams.values()].filter((p) => (
    (!origin || originsOf(p).includes(origin)) && (!peer || traffic(p)?.peers?.includes(peer)) && (!q || matches(textOf(p)))));
}

// arrange filters and sorts the rows. A long list is sorted at most every three seconds.
/** @type {(params: Params) => void} */
function arrange(params) {
  if (view.params !== JSON.stringify(params)) $('list').scrollTop = 0;
  else if (view.rows.length > 5000 && Date.now() - view.at < 3000) return;
  const { column, descending } = orderOf(params);
  const sign = descending ? -1 : 1;
  /** @type {[key: string | number, p: Stream][]} */
  const rows = select(params).map((p) => [column.key(p), p]);
  rows.sort(([a, p], [b, q]) => sign * (a < b ? -1 : a > b ? 1 : 0) || (p.stream < q.stream ? -1 : 1));
  Object.assign(view, { rows: rows.map(([, p]) => p), params: JSON.stringify(params), at: Date.now() });
}

export const noStreams = () => (model.streamsLoaded ? [
  h('p', null, 'No stream has a publisher or a viewer.'), firstStream(model.bases),
  model.bases.http && h('p', null, h('a', { href: `${model.bases.http}/` }, 'Open the player page'), ' to play, or to publish from this browser.'),
] : h('p', { class: 'soft' }, 'Loading…'));

export const showsStreams = () => document.getElementById('list') !== null;

function emptyList() {
  if (model.streams.size) return h('p', { class: 'card soft' }, 'No stream matches. ', link('streams', {}, 'Show all streams'));
  return model.origins.size ? h('div', { class: 'card teach' }, noStreams()) : setup();
}

/** @type {Page} */
export function streams(page, params) {
  if (!showsStreams()) page.replaceChildren(...frame());
  arrange(params);
  const { origin, peer } = params;
  show($('scope'), origin && originTable([...model.origins.values()].filter((o) => o.id === origin)), peer && peerTable(model.members.filter((m) => m.name === peer)));
  show($('heading'), 'Streams', origin && ` on ${originName(origin)}`, peer && ` through ${peer}`, ' ',
    h('span', { id: 'found', class: 'soft' }, `${number(view.rows.length)} of ${number(model.streams.size)}`, model.unlisted > 0 && ', figures of the busiest only'));
  show($('empty'), !view.rows.length && emptyList());
  $('list').hidden = !view.rows.length;
  show($('head'), columns.map((column) => header(column, orderOf(params))));
  drawRows();
}

const frame = () => [
  h('div', { id: 'scope', class: 'stack' }),
  h('div', { class: 'bar top' }, h('h2', { id: 'heading' }), filterField('Filter by name or origin')),
  h('div', { id: 'empty' }),
  h('div', { id: 'list', class: 'card', role: 'table', 'aria-label': 'Streams', onscroll: drawRows },
    h('div', { id: 'head', class: 'row', role: 'row' }), h('div', { id: 'rows', role: 'rowgroup' })),
];

// header sorts by its column. Figures start with the largest.
/** @type {(own: ListColumn, order: Order) => HTMLElement} */
function header({ id, kind }, { column, descending }) {
  const order = column.id !== id ? 'none' : descending ? 'descending' : 'ascending';
  const sort = order === 'ascending' || (order === 'none' && kind === 'number') ? `-${id}` : id;
  return h('button', { id: `sort-${id}`, role: 'columnheader', class: kind, 'aria-sort': order, onclick: () => setParams({ sort }) }, id);
}

const rowHeight = () => parseInt(getComputedStyle($('list')).getPropertyValue('--row'), 10);

function drawRows() {
  const height = rowHeight(), open = route().stream;
  Object.assign($('rows').style, { height: `${view.rows.length * height}px`, paddingTop: 0 }); // may shorten scrollTop
  const first = Math.max(0, Math.floor($('list').scrollTop / height) - spare);
  $('rows').style.paddingTop = `${first * height}px`;
  show($('rows'), view.rows.slice(first, first + Math.ceil(innerHeight / height) + 2 * spare).map((p, i) => (
    h('div', { class: 'row', role: 'row', title: nameOf(p), 'data-stream': p.stream, 'data-index': first + i, 'aria-current': p.stream === open && 'true' },
      columns.map(({ kind, cell }) => h('span', { role: 'cell', class: kind }, cell(p)))))));
}

// stepRows moves the focus by some rows. From outside the list it goes to the first visible row.
/** @type {(step: number) => void} */
export function stepRows(step) {
  const list = $('list'), height = rowHeight();
  const from = document.activeElement?.closest('[data-index]')?.getAttribute('data-index');
  const to = Math.min(Math.max(from ? Number(from) + step : Math.ceil(list.scrollTop / height), 0), view.rows.length - 1);
  list.scrollTop = Math.min(Math.max(list.scrollTop, (to + 1) * height + $('head').offsetHeight - list.clientHeight), to * height);
  drawRows();
  list.querySelector(`[data-index="${to}"]`)?.querySelector('a')?.focus({ preventScroll: true });
}

// The stream list. Only the visible rows are rendered.
import { h } from './dom.js';
import { model } from './model.js';
import { ago, known, number, rate, title } from './words.js';

const rowHeight = 30; // px, as in the style sheet
const spare = 10; // rows rendered above and below the visible ones

const traffic = (p) => model.traffic.get(p.stream);
// carried shows a figure, which may be unknown: peers report only their busiest streams.
const carried = (show, name) => (p) => known(show, traffic(p)?.[name], model.unlisted);
const columns = [
  { name: 'Stream', key: (p) => p.stream, text: (p) => title(p.stream) },
  { name: 'Origin', key: (p) => p.origin, text: (p) => p.origin },
  { name: 'State', key: (p) => (p.publishing ? 0 : 1), text: (p) => (p.publishing ? 'live' : 'waiting') },
  { name: 'Sessions', kind: 'number', key: (p) => -(traffic(p)?.sessions ?? 0), text: carried(number, 'sessions') },
  { name: 'In', kind: 'number', key: (p) => -(traffic(p)?.in ?? 0), text: carried(rate, 'in') },
  { name: 'Out', kind: 'number', key: (p) => -(traffic(p)?.out ?? 0), text: carried(rate, 'out') },
  { name: 'Age', kind: 'number', key: (p) => p.placed_at, text: (p) => ago(p.placed_at) },
];

const view = { filter: '', column: 0, down: false, rows: [], at: 0, made: null };

export const focusFilter = () => document.getElementById('filter')?.focus();

// arrange filters and sorts the rows. A long list is sorted at most every three seconds.
function arrange() {
  const made = `${view.filter}\n${view.column}\n${view.down}`;
  const interval = view.rows.length > 5000 ? 3000 : 0; // ms
  if (view.made === made && Date.now() - view.at < interval) return;
  const wanted = view.filter.toLowerCase().split(/\s+/).filter(Boolean);
  const { key } = columns[view.column];
  const rows = [];
  for (const p of model.streams.values()) {
    if (wanted.length) {
      p.text ??= `${title(p.stream)} ${p.origin}`.toLowerCase(); // cached across keystrokes
      if (!wanted.every((word) => p.text.includes(word))) continue;
    }
    rows.push([key(p), p]);
  }
  const sign = view.down ? -1 : 1;
  rows.sort(([a, p], [b, q]) => sign * (a < b ? -1 : a > b ? 1 : 0) || (p.stream < q.stream ? -1 : 1));
  Object.assign(view, { rows: rows.map(([, p]) => p), made, at: Date.now() });
}

export function streams(page) {
  if (!document.getElementById('list')) page.replaceChildren(...frame());
  arrange();
  const unlisted = model.unlisted ? `, figures of the busiest only` : '';
  document.getElementById('found').textContent = `${number(view.rows.length)} of ${number(model.streams.size)}${unlisted}`;
  drawHead();
  drawRows();
}

function frame() {
  const changed = (event) => { view.filter = event.target.value; list.scrollTop = 0; redraw(); };
  const list = h('div', { id: 'list', class: 'grid', role: 'table', 'aria-label': 'Streams', onscroll: drawRows, onkeydown: walk },
    h('div', { id: 'head', class: 'row', role: 'row' }), h('div', { class: 'rows', role: 'rowgroup' }));
  return [
    h('div', { class: 'bar' }, h('h2', null, 'Streams'),
      h('input', { id: 'filter', type: 'search', placeholder: 'Filter by name or origin   /', 'aria-label': 'Filter', value: view.filter, oninput: changed }),
      h('span', { id: 'found', class: 'soft', role: 'status' })),
    list,
  ];
}

function redraw() { streams(document.getElementById('page')); }

function drawHead() {
  const head = document.getElementById('head');
  if (!head.children.length) {
    head.replaceChildren(...columns.map(({ name, kind }, i) => h('button', {
      role: 'columnheader', class: kind, onclick: () => {
        Object.assign(view, { down: view.column === i && !view.down, column: i });
        redraw();
      },
    }, name)));
  }
  [...head.children].forEach((cell, i) => cell.setAttribute('aria-sort', i !== view.column ? 'none' : view.down ? 'descending' : 'ascending'));
}

function drawRows() {
  const list = document.getElementById('list');
  const rows = list.lastChild;
  rows.style.height = `${view.rows.length * rowHeight}px`;
  const first = Math.max(0, Math.floor(list.scrollTop / rowHeight) - spare);
  const seen = view.rows.slice(first, first + Math.ceil(list.clientHeight / rowHeight) + 2 * spare);
  const focused = document.activeElement?.dataset.stream;
  rows.replaceChildren(...seen.map((p, i) => {
    const row = h('a', { class: 'row', role: 'row', href: `#streams/${p.stream}`, 'data-stream': p.stream, 'data-index': first + i },
      columns.map(({ kind, text }) => h('span', { role: 'cell', class: kind }, text(p))));
    row.style.top = `${(first + i) * rowHeight}px`;
    return row;
  }));
  if (focused) [...rows.children].find((row) => row.dataset.stream === focused)?.focus({ preventScroll: true });
}

// walk moves the focus by the arrow keys.
function walk(event) {
  const step = { ArrowDown: 1, ArrowUp: -1, PageDown: 15, PageUp: -15 }[event.key];
  const from = Number(document.activeElement?.dataset.index);
  if (!step || Number.isNaN(from)) return;
  event.preventDefault();
  const to = Math.min(Math.max(from + step, 0), view.rows.length - 1);
  const list = event.currentTarget;
  // Below the head, which has the height of a row.
  list.scrollTop = Math.min(Math.max(list.scrollTop, (to + 2) * rowHeight - list.clientHeight), to * rowHeight);
  drawRows();
  list.querySelector(`[data-index="${to}"]`)?.focus({ preventScroll: true });
}

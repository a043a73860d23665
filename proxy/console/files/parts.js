// Elements that several pages use.
import { model, originName } from './model.js';
import { h } from './player/dom.js';
import { title } from './player/names.js';
import { href, setParams, withStream } from './route.js';

// table makes a table of columns [title, class, cell(row)].
export function table(caption, columns, rows, empty = 'None.') {
  if (!rows.length) return h('p', { class: 'soft' }, empty);
  return h('table', { 'aria-label': caption },
    h('thead', null, h('tr', null, columns.map(([name, kind]) => h('th', { class: kind, scope: 'col' }, name)))),
    h('tbody', null, rows.map((row) => h('tr', null, columns.map(([name, kind, cell]) => h('td', { class: kind, 'data-label': name || null }, cell(row)))))));
}

// state shows one word with its colour.
export function state(word) {
  const tone = { up: 'good', alive: 'good', live: 'good', draining: 'warn', moving: 'warn', down: 'bad', failed: 'bad', 'origin down': 'bad' }[word] ?? 'idle';
  return h('span', { class: `state ${tone}` }, word);
}

export const link = (page, params, text) => h('a', { href: href({ page, params }) }, text);
export const streamLink = (stream) => h('a', { href: withStream(stream) }, title(stream));
export const originLink = (id, name) => link('streams', { origin: id }, name || originName(id));
export const peerLink = (name) => link('streams', { peer: name }, name);

export const commas = (items) => items.filter(Boolean).map((item, i) => [i > 0 && ', ', item]);

// action is a button that changes the cluster's state, for users with write access.
export const action = (id, text, onclick) => model.write && h('button', { id, onclick, disabled: !!model.undecided, title: model.undecided || null }, text);

// bound returns the properties of a field that edits a parameter of the address.
export const bound = (param) => ({ 'data-param': param, oninput: ({ target }) => setParams({ [param]: target.value }) });

export const filterField = (placeholder) => h('label', { class: 'filter' },
  h('input', { id: 'filter', type: 'search', placeholder, 'aria-label': placeholder, autocapitalize: 'off', ...bound('q') }), h('kbd', null, '/'));

export const searchable = (...texts) => texts.join(' ').normalize().toLowerCase();

// matcher returns a test of whether searchable text has all words of a filter.
export function matcher(filter) {
  const words = searchable(filter).split(/\s+/);
  return (text) => words.every((word) => text.includes(word));
}

// groupBy is Map.groupBy, which browsers lack before 2024.
export function groupBy(items, keyOf) {
  const groups = new Map(items.map((item) => [keyOf(item), []]));
  for (const item of items) groups.get(keyOf(item)).push(item);
  return groups;
}

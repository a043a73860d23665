// Elements that several pages use.
import { model, originName } from './model.js';
import { h } from './player/dom.js';
import { title } from './player/names.js';
import { href, setParams, withStream } from './route.js';
import { troubles } from './verdicts.js';

/** @type {<Row>(caption: string, columns: Column<Row>[], rows: Row[], empty?: string) => HTMLElement} */
export function table(caption, columns, rows, empty = 'None.') {
  if (!rows.length) return h('p', { class: 'soft' }, empty);
  return h('table', { 'aria-label': caption },
    h('thead', null, h('tr', null, columns.map(([name, kind]) => h('th', { class: kind, scope: 'col' }, name)))),
    h('tbody', null, rows.map((row) => h('tr', null, columns.map(([name, kind, cell]) => h('td', { class: kind, 'data-label': name || null }, cell(row)))))));
}

/** @type {Record<string, (string | undefined)[]>} */
const tones = {
  good: ['up', 'alive', 'live', 'on air', 'sending'],
  standby: ['ready'],
  warn: ['draining', 'moving', 'starting', 'connecting', 'impaired', 'skipped'],
  bad: ['down', 'failed', 'origin down', 'off air', 'unassigned', ...Object.values(troubles)],
};

// state shows one word with its colour.
/** @type {(word: string) => HTMLElement} */
export function state(word) {
  const tone = Object.keys(tones).find((each) => tones[each].includes(word)) ?? 'idle';
  return h('span', { class: `state ${tone}` }, word);
}

/** @type {(page: string, params: Params, text: string) => HTMLElement} */
export const link = (page, params, text) => h('a', { href: href({ page, params }) }, text);
/** @type {(stream: string) => HTMLElement} */
export const streamLink = (stream) => h('a', { href: withStream(stream) }, title(stream));
/** @type {(id: string, name?: string) => HTMLElement} */
export const originLink = (id, name) => link('streams', { origin: id }, name || originName(id));
/** @type {(name: string) => HTMLElement} */
export const peerLink = (name) => link('streams', { peer: name }, name);

/** @type {(items: Child[]) => Child} */
export const commas = (items) => items.filter(Boolean).map((item, i) => [i > 0 && ', ', item]);

// action is a button that changes the cluster's state, for users with write access.
/** @type {(id: string, text: string, onclick: () => void) => Child} */
export const action = (id, text, onclick) => model.write && h('button', { id, onclick, disabled: !!model.undecided, title: model.undecided || null }, text);

// bound returns the properties of a field that edits a parameter of the address.
/** @type {(param: string) => Properties<HTMLInputElement | HTMLSelectElement>} */
export const bound = (param) => ({ 'data-param': param, oninput: ({ currentTarget }) => setParams({ [param]: currentTarget.value }) });

/** @type {(placeholder: string) => HTMLElement} */
export const filterField = (placeholder) => h('label', { class: 'filter' },
  h('input', { id: 'filter', type: 'search', placeholder, 'aria-label': placeholder, autocapitalize: 'off', ...bound('q') }), h('kbd', null, '/'));

/** @type {(...texts: (string | string[] | undefined)[]) => string} */
export const searchable = (...texts) => texts.join(' ').normalize().toLowerCase();

// matcher returns a test of whether searchable text has all words of a filter.
/** @type {(filter?: string) => (text: string) => boolean} */
export function matcher(filter) {
  const words = searchable(filter).split(/\s+/);
  return (text) => words.every((word) => text.includes(word));
}

// groupBy is Map.groupBy, which browsers lack before 2024.
/** @type {<Item, Key>(items: Item[], keyOf: (item: Item) => Key) => Map<Key, Item[]>} */
export function groupBy(items, keyOf) {
  /** @type {Map<ReturnType<typeof keyOf>, typeof items>} */
  const groups = new Map(items.map((item) => [keyOf(item), []]));
  for (const item of items) groups.get(keyOf(item))?.push(item);
  return groups;
}

// The event list and its filters.
import { eventsKept, model, originName } from './model.js';
import { bound, commas, filterField, matcher, originLink, peerLink, searchable, streamLink, table } from './parts.js';
import { h, show } from './player/dom.js';
import { asGBK, title } from './player/names.js';
import { troubles } from './verdicts.js';
import { moment, number } from './words.js';

// kinds has the text of each kind of event, and a tone if it is a problem.
/** @type {Record<string, [text: string, tone?: 'warn' | 'bad']>} */
const kinds = {
  'origin-up': ['origin up'], 'origin-down': ['origin down', 'bad'], 'origin-draining': ['origin draining', 'warn'],
  'origin-drained': ['origin drained'], 'origin-removed': ['origin removed', 'warn'],
  'leader': ['new leader'], 'leader-lost': ['no leader', 'bad'],
  'peer-alive': ['peer joined'], 'peer-failed': ['peer failed', 'bad'], 'peer-left': ['peer left', 'warn'],
  'placed': ['placed'], 'published': ['published'], 'unpublished': ['publisher left'], 'released': ['released'],
  'moved': ['moved'], 'replaced': ['failed over', 'warn'], 'forgotten': ['forgotten'],
  'copy-joining': ['copy starting'], 'copy-live': ['copy live'], 'copy-leaving': ['leaving origin'], 'copy-dropped': ['copy ended'],
  'promoted': ['copy took over', 'warn'], 'suspected': ['seems to crash origins', 'bad'],
  'stream-health': ['health changed'], 'channel-switched': ['channel switched', 'warn'], 'channel-assigned': ['channel assigned'],
};

// kindOf is the entry of kinds. A change of health is named after its verdict.
/** @type {(e: API.Event) => [text: string, tone?: 'warn' | 'bad']} */
function kindOf({ kind, verdict = '' }) {
  const trouble = troubles[verdict];
  if (trouble) return [trouble, 'bad'];
  return verdict === 'ok' ? ['healthy'] : kinds[kind] ?? [kind];
}

/** @type {Map<string | undefined, (e: API.Event) => boolean>} */
const groups = new Map([
  ['problems', (e) => !!kindOf(e)[1]],
  ['origins', (e) => !e.stream && !!e.origin],
  ['peers', (e) => !e.stream && !e.origin],
  ['streams', (e) => !!e.stream],
]);

/** @type {(e: API.Event) => Child} */
const subject = (e) => (e.stream && streamLink(e.stream)) || (e.peer && peerLink(e.peer)) || (e.origin && originLink(e.origin, e.origin_name));
// route says where a stream has gone.
/** @type {(e: API.Event) => Child} */
const route = (e) => e.from && e.origin && ['from ', originLink(e.from, e.from_name), ' to ', originLink(e.origin, e.origin_name)];
/** @type {(e: API.Event) => Child} */
const details = (e) => commas([
  route(e) || (e.stream && e.origin && ['on ', originLink(e.origin, e.origin_name)]),
  e.input && `to ${e.input}`, e.kind === 'channel-assigned' && e.peer && ['to ', peerLink(e.peer)], e.reason]);

/** @type {(...lists: KeptEvent[][]) => KeptEvent[]} */
export const newestFirst = (...lists) => lists.flat().sort((a, b) => b.order - a.order);

// Without the details, the route stands under the name.
/** @type {(omit?: string) => Column<API.Event>[]} */
const columns = (omit) => [
  ['Time', 'time', (e) => h('time', { datetime: e.at }, moment(e.at))],
  ['Event', 'kind', (e) => h('span', { class: `mark ${kindOf(e)[1] ?? ''}` }, kindOf(e)[0])],
  ['Name', 'text', (e) => [subject(e), omit === 'Details' && e.from && h('div', { class: 'soft' }, route(e))]],
  ['Details', 'text soft', details],
];

// timeline is a table of events, without the column named omit.
/** @type {(list: API.Event[], options: {omit?: string, empty?: string}) => HTMLElement} */
export const timeline = (list, { omit, empty = 'No events yet.' }) => h('div', { class: 'timeline' },
  table('Events', columns(omit).filter(([name]) => name !== omit), list, empty));

/** @type {(e: KeptEvent) => string} */
const textOf = (e) => (e.text ??= searchable(
  e.stream && [title(e.stream), asGBK(e.stream)], e.peer, e.origin, e.origin_name ?? (e.origin && originName(e.origin)), e.from, e.from_name, e.reason));

/** @type {Page} */
export function events(page, { kind, q }) {
  const all = newestFirst(model.streamEvents, model.clusterEvents);
  const matches = matcher(q);
  const found = all.filter(groups.get(kind) ?? ((e) => !kind || e.kind === kind)).filter((e) => matches(textOf(e)));
  const cut = Math.max(model.streamEvents.length, model.clusterEvents.length) >= eventsKept;
  show(page,
    h('div', { class: 'bar top' },
      h('h2', null, 'Events ', h('span', { id: 'found', class: 'soft' }, `${number(found.length)} of ${number(all.length)}`)),
      h('select', { id: 'kind', 'aria-label': 'Kind', ...bound('kind') }, h('option', { value: '' }, 'all kinds'),
        [...groups.keys()].map((value) => h('option', { value }, value)),
        h('optgroup', { label: 'One kind' }, Object.entries(kinds).map(([value, [text]]) => h('option', { value }, text)))),
      filterField('Filter by name')),
    cut && h('p', { class: 'soft' }, `Older events are cut: the list keeps ${eventsKept} of streams, and ${eventsKept} of origins and peers.`),
    h('div', { class: 'card' }, timeline(found, { empty: 'No event matches.' })));
}

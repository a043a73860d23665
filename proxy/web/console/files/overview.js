// The overview.
import { fullestNote } from './capacity.js';
import { chart } from './chart.js';
import { newestFirst, timeline } from './events.js';
import { setup } from './fleet.js';
import { model, totals } from './model.js';
import { link, originLink, state, streamLink, table } from './parts.js';
import { h, show } from './player/dom.js';
import { noStreams } from './streams.js';
import { troubleName } from './verdicts.js';
import { ago, counted, number, rate } from './words.js';

const rows = 8; // of each list

/** @type {(name: string, value: string, note: string, target: string, bad?: boolean) => HTMLElement} */
const tile = (name, value, note, target, bad) => h('a', { class: `card tile${bad ? ' bad' : ''}`, href: target, 'data-name': name },
  h('span', { class: 'soft' }, name), h('strong', null, value), h('small', null, note));

/** @type {(heading: string, more: Child, body: Child) => HTMLElement} */
const section = (heading, more, body) => h('section', { class: 'card teach' }, h('div', { class: 'bar' }, h('h2', null, heading), more), body);
/** @type {<State>(list: {state: State}[], wanted: NoInfer<State>) => number} */
const count = (list, wanted) => list.filter((item) => item.state === wanted).length;

/** @type {(origins: API.Origin[]) => HTMLElement} */
function tiles(origins) {
  const sum = totals();
  const members = model.members.filter((m) => m.state !== 'left');
  const unusual = /** @type {const} */ (['down', 'draining']).filter((word) => count(origins, word)).map((word) => `${count(origins, word)} ${word}`).join(', ');
  const streamsNote = model.troubleTotal ? `${number(model.troubleTotal)} in trouble` : `on ${counted(origins.filter((o) => o.streams).length, 'origin')}`;
  return h('div', { class: 'tiles' },
    tile('Peers', `${count(members, 'alive')} of ${members.length}`, model.leader ? `${model.leader} leads` : 'no leader', '#peers', !model.leader || count(members, 'failed') > 0),
    origins.length ? tile('Origins', `${count(origins, 'up')} of ${origins.length}`, [unusual || 'all up', fullestNote()].filter(Boolean).join(', '), '#origins', count(origins, 'down') > 0)
      : tile('Origins', '0', 'none registered', '#origins'),
    tile('Streams', number(model.streams.size), streamsNote, '#streams', model.troubleTotal > 0),
    tile('Sessions', number(sum.sessions), 'publishers and viewers', '#streams?sort=-sessions'),
    tile('In', rate(sum.in), 'from publishers', '#streams?sort=-in'),
    tile('Out', rate(sum.out), 'to viewers', '#streams?sort=-out'));
}

// latestEvents reserves half of the rows for origins and peers, which busy streams would bury.
function latestEvents() {
  const reserved = model.clusterEvents.slice(0, Math.max(rows / 2, rows - model.streamEvents.length));
  return newestFirst(reserved, model.streamEvents.slice(0, rows - reserved.length));
}

// inTrouble lists the streams with the most viewers first.
function inTrouble() {
  const shown = [...model.trouble.values()].sort((a, b) => b.viewers - a.viewers).slice(0, rows);
  return shown.length > 0 && h('section', { id: 'trouble', class: 'card teach fault' },
    h('div', { class: 'bar' }, h('h2', { class: 'alarm' }, `${counted(model.troubleTotal, 'stream')} in trouble`),
      shown.length < model.troubleTotal && link('streams', { sort: 'state' }, 'All')),
    h('div', { class: 'fleet' }, table('Streams in trouble', [
      ['Stream', 'name', (s) => streamLink(s.stream)],
      ['Verdict', 'wide', (s) => [state(troubleName(s.verdict)), s.since && h('small', null, `for ${ago(s.since)}`)]],
      ['Viewers', 'number', (s) => number(s.viewers)],
      ['Cause', 'text lead', (s) => s.text],
    ], shown)));
}

const busiest = () => table('Busiest streams', [
  ['Stream', 'text', (t) => streamLink(t.stream)],
  ['Sessions', 'number', (t) => number(t.sessions)],
  ['Out', 'number', (t) => rate(t.out)],
], [...model.traffic.values()].slice(0, rows), 'No stream has a session.');

/** @type {(origins: API.Origin[]) => HTMLElement} */
const health = (origins) => table('Origins', [
  ['Origin', 'text', (o) => originLink(o.id)],
  ['State', '', (o) => state(o.state)],
  ['Streams', 'number', (o) => number(o.streams)],
], [...origins].sort((a, b) => Number(a.state === 'up') - Number(b.state === 'up')).slice(0, rows));

/** @type {Page} */
export function overview(page) {
  const origins = [...model.origins.values()];
  show(page, tiles(origins), inTrouble(), setup(), (origins.length > 0 || model.streams.size > 0) && [
    chart(model.rates, count(model.members, 'failed') > 0 && 'The history may lack the traffic of failed peers.'),
    h('div', { class: 'columns' },
      section('Busiest streams', link('streams', { sort: '-out' }, `All ${number(model.streams.size)}`), model.streams.size ? busiest() : noStreams()),
      section('Origins', link('origins', {}, `All ${number(origins.length)}`), health(origins)),
      section('Latest events', link('events', {}, 'All'), timeline(latestEvents(), { omit: 'Details' }))),
  ]);
}

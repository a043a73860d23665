// The channels: what each has on air and why, with its inputs and outputs.
import { ask } from './actions.js';
import { get, put } from './api.js';
import { model } from './model.js';
import { action, filterField, link, matcher, peerLink, searchable, state, streamLink, table } from './parts.js';
import { h, show } from './player/dom.js';
import { title } from './player/names.js';
import { route } from './route.js';
import { ago, counted, number, size } from './words.js';

const maxShown = 30;

// loaded is the last answer, which was asked for in a round of the model.
/** @type {{round: number, loading: boolean, list: API.Responses['channels'] | null, error: string}} */
const loaded = { round: 0, loading: false, list: null, error: '' };

/** @type {Page} */
export function channels(page) {
  if (!document.getElementById('channels')) {
    Object.assign(loaded, { round: 0, list: null, error: '' });
    page.replaceChildren(
      h('div', { class: 'bar top' }, h('h2', { id: 'channels-heading' }), filterField('Filter by name, input or peer')),
      h('div', { id: 'channels', class: 'stack' }));
  }
  if (loaded.round !== model.round && !loaded.loading) load();
  draw();
}

// load keeps the old list if the request fails.
async function load() {
  Object.assign(loaded, { round: model.round, loading: true });
  const [answer] = await Promise.allSettled([get('channels')]);
  Object.assign(loaded, { loading: false, list: answer.value ?? loaded.list, error: answer.reason?.message ?? '' });
  draw();
}

// urgency is 2 for a channel that viewers cannot watch, 1 for one that has lost a part, and else 0.
/** @type {(channel: API.Channel) => number} */
function urgency({ state: now, inputs, outputs }) {
  if (['off-air', 'unassigned', 'unknown'].includes(now)) return 2;
  return Number([...inputs, ...outputs].some((part) => ['down', 'impaired', 'skipped'].includes(part.state)));
}

function draw() {
  const [heading, cards] = ['channels-heading', 'channels'].map((id) => document.getElementById(id));
  if (!heading || !cards) return; // the user has left the page
  const { list, error } = loaded;
  const matches = matcher(route().params.q);
  const found = (list?.channels ?? []).filter((c) => matches(searchable(title(c.stream), c.peer, c.inputs.map((input) => input.name))));
  found.sort((a, b) => urgency(b) - urgency(a));
  show(heading, 'Channels ', list && h('span', { class: 'soft' }, `${number(found.length)} of ${number(list.total)}`));
  show(cards, error && h('p', { class: 'card error' }, error), found.slice(0, maxShown).map(card), list && remark(list, found.length));
}

/** @type {(list: API.Responses['channels'], found: number) => Child} */
function remark({ total, channels: all }, found) {
  if (!total) {
    return h('div', { class: 'card teach' },
      h('p', null, 'A channel keeps a show on air: it plays the first of its inputs that is healthy. To make one, add this to the configuration:'),
      h('pre', null, 'channels:\n  - name: live/show\n    inputs: [in/main, in/backup]'));
  }
  if (!found) return h('p', { class: 'card soft' }, 'No channel matches. ', link('channels', {}, 'Show all channels'));
  return h('p', { class: 'soft' },
    found > maxShown && `${maxShown} are shown, those with problems first. The filter finds the others. `,
    all.length < total && `This page covers the first ${number(all.length)} by name.`);
}

/** @type {(text: string) => HTMLElement} */
const stateOf = (text) => state(text.replace('-', ' '));

/** @type {(channel: API.Channel) => Child} */
function whatIsOnAir({ state: now, input, since }) {
  if (now === 'unknown') return 'Its state is unknown';
  if (!input) return 'Nothing is on air';
  if (now !== 'on-air') return [h('strong', null, input), ' is chosen, but not on air'];
  return [h('strong', null, input), since ? ` has been on air for ${ago(since)}` : ' is on air'];
}

/** @type {(channel: API.Channel) => HTMLElement} */
function card(channel) {
  const { stream, reason, pinned, peer } = channel;
  return h('section', { class: `card teach channel${urgency(channel) === 2 ? ' fault' : ''}`, 'data-channel': stream },
    h('div', { class: 'bar' }, h('h2', { class: 'text' }, streamLink(stream)), stateOf(channel.state),
      pinned && action(`auto-${stream}`, 'Auto…', () => unpin(stream))),
    h('p', { class: 'text' }, whatIsOnAir(channel), reason && `: ${reason}`, '.',
      h('small', null, peer ? ['Its peer is ', peerLink(peer), channel.peer_reason && ` (${channel.peer_reason})`] : 'No peer runs it',
        channel.on_demand && ' · on demand', channel.switches > 0 && ` · ${number(channel.switches)} ${channel.switches === 1 ? 'switch' : 'switches'}`)),
    inputTable(channel), channel.outputs.length > 0 && outputTable(channel));
}

// The time of the input that is on air is that since it became healthy, which would mislead here.
/** @type {Column<API.ChannelPart>} */
const stateColumn = ['State', 'text wide', ({ state: now, since, reason }) => [
  stateOf(now), since && now !== 'on-air' && h('span', { class: 'soft' }, ` for ${ago(since)}`), h('small', null, reason),
]];

/** @type {(channel: API.Channel) => HTMLElement} */
const inputTable = ({ stream, inputs }) => h('div', { class: 'fleet' }, table(`Inputs of ${title(stream)}`, [
  ['Input', 'text lead', (input) => [`${input.number}. ${input.name}`, input.pinned && [' ', h('span', { class: 'mark warn' }, 'pinned')]]],
  stateColumn,
  ['Codecs', 'soft optional', (input) => input.codecs || '–'],
  ['', 'action', (input) => !input.pinned && action(`pin-${input.number}-${stream}-${input.name}`, 'Pin…', () => pin(stream, input))],
], inputs.map((input, i) => ({ ...input, number: i + 1 }))));

/** @type {(channel: API.Channel) => HTMLElement} */
const outputTable = ({ stream, outputs }) => h('div', { class: 'fleet' }, table(`Outputs of ${title(stream)}`, [
  ['Output', 'text lead', (output) => output.name],
  stateColumn,
  ['Sent', 'soft', (output) => [size(output.bytes), output.failures > 0 && `, ${counted(output.failures, 'failure')}`]],
  ['', 'action', () => null],
], outputs));

// pin names the input by its number, because two addresses may look alike without their keys.
/** @type {(stream: string, input: {name: string, number: number}) => void} */
const pin = (stream, input) => ask({
  verb: 'Pin',
  subject: input.name,
  effect: `${title(stream)} switches to this input at its next key frame, and prefers it to the others until you choose Auto. Viewers stay connected.`,
  request: () => put(`channels/${stream}/input`, { input: String(input.number) }),
});

/** @type {(stream: string) => void} */
const unpin = (stream) => ask({
  verb: 'Unpin',
  subject: title(stream),
  effect: 'The channel plays the first of its inputs that is healthy again. Viewers stay connected.',
  request: () => put(`channels/${stream}/input`, { input: 'auto' }),
});

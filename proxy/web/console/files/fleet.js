// Peers and origins.
import { drain, ready } from './actions.js';
import { fullness, poolTable } from './capacity.js';
import { configuration } from './config.js';
import { model, originName } from './model.js';
import { action, commas, groupBy, link, originLink, peerLink, state, table } from './parts.js';
import { h, show } from './player/dom.js';
import { firstOrigin, heartbeatSteps, refusals } from './player/setup.js';
import { ago, known, moment, number, rate } from './words.js';

/** @typedef {{peer: string, origin: string}} Flow origin is empty if the stream is not placed */

const protocolNames = { rtmp: 'RTMP', http: 'HTTP', rtc: 'WebRTC', srt: 'SRT' };
const maxLinks = 4; // in one cell

// flows returns one flow for each stream and each peer with sessions on it.
/** @type {() => Flow[]} */
const flows = () => [...model.traffic.values()].flatMap((t) => (t.peers ?? []).map((peer) => ({ peer, origin: model.streams.get(t.stream)?.origin ?? '' })));

/** @type {(list: Flow[] | undefined, key: keyof Flow, linkTo: (name: string) => HTMLElement) => Child} */
function links(list, key, linkTo) {
  const names = [...new Set(list?.map((flow) => flow[key]))].filter(Boolean).sort();
  if (!names.length) return '–';
  return [commas(names.slice(0, maxLinks).map((name) => linkTo(name))), names.length > maxLinks && ` and ${names.length - maxLinks} more`];
}

/** @type {(members: API.Member[]) => HTMLElement} */
export function peerTable(members) {
  const byPeer = groupBy(flows(), (flow) => flow.peer);
  /** @type {(format: (n?: number) => string, key: keyof API.Traffic) => (m: API.Member) => string} */
  const figure = (format, key) => (m) => known(format, model.peers.get(m.name)?.[key], true);
  return h('div', { class: 'card fleet' }, table('Peers', [
    ['Peer', 'name', (m) => [peerLink(m.name), h('small', null, m.addr)]],
    ['State', '', (m) => [state(m.state), m.insecure && h('small', { class: 'error', title: 'Other hosts can reach it without a token. Run srsx doctor.' }, 'insecure')]],
    ['Role', '', (m) => [m.role, m.serves && m.serves !== 'proxy' && h('small', null, m.serves === 'both' ? 'proxy and edge' : m.serves)]],
    ['Streams', 'number', (m) => link('streams', { peer: m.name }, number(byPeer.get(m.name)?.length))],
    ['Sessions', 'number', figure(number, 'sessions')],
    ['In', 'number', figure(rate, 'in')],
    ['Out', 'number', figure(rate, 'out')],
    ['Origins', 'wide', (m) => links(byPeer.get(m.name), 'origin', originLink)],
    ['Version', 'soft', (m) => m.version],
    ['', 'action', (m) => link('events', { q: m.name }, 'Events')],
  ], members, 'This peer is not in the cluster.'));
}

/** @type {(origin: API.Origin) => Child} */
function originAction({ id, state: now }) {
  if (now === 'draining') return action(`ready-${id}`, 'Take back', () => ready(id));
  return now === 'up' && action(`drain-${id}`, 'Drain…', () => drain(id));
}

/** @type {(list: API.Origin[]) => HTMLElement} */
export function originTable(list) {
  const byOrigin = groupBy(flows(), (flow) => flow.origin);
  const most = Math.max(1, ...[...model.origins.values()].map((o) => o.streams));
  return h('div', { class: 'card fleet' }, table('Origins', [
    ['Origin', 'name', (o) => [originLink(o.id), h('small', null, originName(o.id) !== o.id && `${o.id} · `, o.endpoints.rtmp?.[0] ?? o.ip)]],
    ['State', '', (o) => [state(o.state), o.moving && o.streams > 0 && h('small', null, 'streams move away'), o.drain_until && h('small', null, `until ${moment(o.drain_until)}`)]],
    ['Streams', 'number', (o) => [link('streams', { origin: o.id }, number(o.streams)), h('meter', { max: most, value: o.streams, 'aria-label': 'share of streams' })]],
    ['Weight', 'number', (o) => number(o.weight)],
    ['Full', 'number', (o) => fullness(model.loads.get(o.id))],
    ['CPU', 'number', (o) => (o.load ? `${Math.round(o.load.CPUPercent)} %` : '–')],
    ['Serves', 'wide', (o) => commas(Object.entries(protocolNames).map(([key, name]) => o.endpoints[key] && name))],
    ['Heartbeat', '', (o) => (o.static ? 'static' : known((time) => `${ago(time)} ago`, o.last_seen, true))],
    ['Peers', 'wide', (o) => links(byOrigin.get(o.id), 'peer', peerLink)],
    ['', 'action', (o) => [originAction(o), link('events', { q: originName(o.id) }, 'Events')]],
  ], list, 'This origin is not registered.'));
}

// setup shows the refused registrations, and how to register while there is no origin.
/** @type {(maxRefused?: number) => HTMLElement} */
export const setup = (maxRefused) => h('div', { class: 'stack' }, refusals(model.refusedOrigins, maxRefused), !model.origins.size && firstOrigin(model.heartbeat));

/** @type {(text: string, n: number) => HTMLElement} */
const heading = (text, n) => h('div', { class: 'bar top' }, h('h2', null, `${text} `, h('span', { class: 'soft' }, number(n))));

/** @type {Page} */
export function peers(page) { show(page, heading('Peers', model.members.length), peerTable(model.members), configuration(page)); }

/** @type {Page} */
export function origins(page) {
  show(page, heading('Origins', model.origins.size), setup(Infinity), model.origins.size > 0 && [
    poolTable(),
    originTable([...model.origins.values()]),
    h('details', { open: page.querySelector('details')?.open }, h('summary', null, 'Add an origin'), h('div', { class: 'card teach' }, heartbeatSteps(model.heartbeat))),
  ]);
}

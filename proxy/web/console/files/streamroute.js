// The picture of a stream's route: publisher -> peer -> origin -> peers with their viewers.
import { groupBy, originLink, peerLink, state } from './parts.js';
import { h } from './player/dom.js';
import { ago, number } from './words.js';

// card is one box. fault, if it is a text, marks the box as the cause of trouble.
/** @type {(name: Child, note: Child, fault?: string | false) => HTMLElement} */
const card = (name, note, fault) => h('div', { class: fault ? 'card fault' : 'card' }, name, h('small', null, note), fault && h('strong', { class: 'alarm' }, fault));

// stop is one column. lineFault, if it is a text, marks the line that leads to it.
/** @type {(name: string, cards: Child[], lineFault?: string | false) => HTMLElement} */
const stop = (name, cards, lineFault) => h('div', { class: lineFault ? 'stop broken' : 'stop', 'data-stop': name }, h('h4', null, name),
  cards.length ? cards : h('div', { class: 'card soft' }, 'none'), lineFault && h('strong', { class: 'alarm' }, lineFault));

/** @type {(address: string) => string} */
export const withoutPort = (address) => address.replace(/:\d+$/, '');

/** @type {(sessions: API.Session[]) => string} */
const kinds = (sessions) => [...groupBy(sessions, (s) => s.kind)].map(([kind, { length }]) => `${number(length)} ${kind}`).join(', ');

/** @type {(peer: string, health?: API.Health) => string | false} */
const overload = (peer, health) => health?.verdict === 'peer-overloaded' && !!health.peers?.some((p) => p.name === peer && p.overloaded) && 'overloaded';

/** @type {(publishers: API.Session[], source?: string, health?: API.Health) => Child[]} */
function publisherCards(publishers, source, health) {
  const fault = health?.verdict === 'encoder-stalls' && 'stalls';
  if (source === 'origin') return [card('at the origin', 'without srsx', fault)];
  if (!publishers.length && health?.live && health.encoder) return [card(withoutPort(health.encoder.name), health.protocol, fault)];
  return publishers.map((s) => card(withoutPort(s.client), s.kind, fault));
}

/** @type {(origin?: API.Origin, copies?: API.Copy[], health?: API.Health) => Child[]} */
function originCards(origin, copies = [], health) {
  if (!origin) return [];
  return [
    card(originLink(origin.id), state(origin.state), health?.verdict === 'origin-slow' && 'slow'),
    ...copies.map((c) => card(originLink(c.origin), c.state === 'live' ? 'copy' : c.state)),
  ];
}

// viewerCards also shows a peer at fault whose sessions are beyond the list.
/** @type {(viewers: API.Session[], health?: API.Health) => Child[]} */
function viewerCards(viewers, health) {
  const sessions = groupBy(viewers, (s) => s.peer);
  const audience = groupBy(health?.audience ?? [], (a) => a.peer);
  /** @type {(peer: string) => string | false} */
  const faultAt = (peer) => {
    const behind = (audience.get(peer) ?? []).reduce((sum, a) => sum + a.behind, 0);
    return overload(peer, health) || (health?.verdict === 'viewers-slow' && behind > 0 && `${number(behind)} behind`);
  };
  const peers = new Set([...sessions.keys(), ...[...audience.keys()].filter(faultAt)]);
  return [...peers].map((peer) => card(peerLink(peer), kinds(sessions.get(peer) ?? []), faultAt(peer)));
}

/** @type {(sessions: API.Session[], origin?: API.Origin, placement?: API.Placement, health?: API.Health) => HTMLElement} */
export function streamRoute(sessions, origin, placement, health) {
  const publishers = sessions.filter((s) => s.publish);
  return h('div', { class: 'route' },
    stop('Publisher', publisherCards(publishers, placement?.source, health)),
    stop('Peer', publishers.map((s) => card(peerLink(s.peer), `for ${ago(s.started)}`, overload(s.peer, health))),
      health?.verdict === 'encoder-network' && 'network from the publisher'),
    stop('Origin', originCards(origin, placement?.copies, health)),
    stop('Viewers', viewerCards(sessions.filter((s) => !s.publish && !s.from_peer && s.kind !== 'pull'), health)));
}

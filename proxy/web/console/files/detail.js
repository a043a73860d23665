// The panel of one stream: route, health, player, addresses, placement, sessions and history.
import { kick, move } from './actions.js';
import { get, offerFor, Refusal } from './api.js';
import { timeline } from './events.js';
import { evidence, verdict } from './health.js';
import { model, originsOf, stateOf } from './model.js';
import { action, matcher, originLink, peerLink, searchable, state, table } from './parts.js';
import { closePlayer, drawPlayer, playerFrame } from './player.js';
import { addressList, nameAdvice, urlsOf } from './player/addresses.js';
import { $, h, show } from './player/dom.js';
import { asGBK, exactName, title } from './player/names.js';
import { withStream } from './route.js';
import { streamRoute } from './streamroute.js';
import { ago, counted, number, rate } from './words.js';

/**
 * @typedef {object} Panel
 * @property {string} stream
 * @property {number} [round] of the model, at the last load
 * @property {boolean} [loading]
 * @property {API.Health} [health] missing if no peer knows the stream
 * @property {string} [healthError]
 * @property {Offer} [offer]
 * @property {API.Sessions} [sessions]
 * @property {Partial<API.Explanation>} [why] only a summary if the request failed
 * @property {{events: API.Event[]}} [history]
 */

const aside = $('detail');
const maxSessions = 10; // rows
/** @type {Panel | null} */
let panel = null;

// closeDetail gives the focus back to the stream's link in the page.
export function closeDetail() {
  if (!panel) return;
  const held = aside.contains(document.activeElement);
  const hash = withStream(panel.stream);
  const link = [...$('page').querySelectorAll('a')].find((a) => a.hash === hash);
  panel = null;
  closePlayer();
  aside.hidden = true;
  aside.replaceChildren();
  if (held) (link ?? $('page')).focus({ preventScroll: true });
}

// detail opens or updates the panel. It loads once for each refresh of the model.
/** @type {(stream: string) => void} */
export function detail(stream) {
  if (panel?.stream !== stream) panel = open(stream);
  if (panel.round !== model.round && !panel.loading) load(panel);
  draw();
}

/** @type {(stream: string) => Panel} */
function open(stream) {
  closeDetail();
  /** @type {(id: string) => HTMLElement} */
  const section = (id) => h('section', { id, class: 'teach' });
  aside.hidden = false;
  aside.replaceChildren(h('div', { id: 'title', class: 'bar' }), section('route'), section('health'), playerFrame(), ...['why', 'sessions', 'history'].map(section));
  aside.focus(); // not a button, which an Enter held down would press
  return { stream };
}

// load keeps the old sessions and history if a request fails. An old verdict would mislead.
/** @type {(into: Panel) => Promise<void>} */
async function load(into) {
  Object.assign(into, { round: model.round, loading: true });
  const { stream } = into;
  const [sessions, why, history, health, offer] = await Promise.allSettled([
    get(`sessions?stream=${encodeURIComponent(stream)}`), get(`placements/${stream}/explain`), get(`placements/${stream}/history`),
    get(`health/streams/${stream}`), offerFor(stream),
  ]);
  const isUnknown = health.reason instanceof Refusal && health.reason.status === 404;
  Object.assign(into, {
    loading: false, sessions: sessions.value ?? into.sessions, why: why.value ?? { summary: why.reason.message }, history: history.value ?? into.history,
    health: health.value, healthError: isUnknown ? '' : health.reason?.message, offer: offer.value ?? into.offer,
  });
  if (panel === into) draw();
}

function draw() {
  if (!panel) return;
  const { stream, sessions, why, history, health, healthError, offer } = panel;
  const placement = model.streams.get(stream);
  const origin = placement && model.origins.get(placement.origin);
  const urls = offer ? urlsOf(playable(offer, sessions?.sessions.find((s) => s.publish)), model.bases) : {};
  show($('title'), heading(stream, placement), placement && action('move', 'Move…', () => move(stream, why?.placed?.cannot_move)),
    h('button', { id: 'close', 'aria-label': 'Close', onclick: () => { location.hash = withStream(''); } }, '✕'));
  drawPlayer(urls, !!offer?.srs);
  show($('addresses'), addressList(urls), offer && nameAdvice(offer, model.bases));
  show($('route'), health && verdict(health), healthError && h('p', { class: 'verdict idle' }, `Its health is unknown: ${healthError}`),
    sessions && streamRoute(sessions.sessions, origin, placement, health));
  show($('health'), health && evidence(health));
  show($('why'), why && explain(why));
  show($('sessions'), sessions && sessionList(sessions));
  show($('history'), history && [h('h3', null, 'History'), timeline([...history.events].reverse(), { omit: 'Name' })]);
}

// playable returns the addresses that are known to play. SRS plays SRT only from an SRT publisher.
/** @type {(offer: Offer, publisher?: API.Session) => OfferedAddress[]} */
function playable(offer, publisher) {
  const lacksSRT = offer.srs && publisher && publisher.kind !== 'srt';
  return offer.addresses.filter(({ kind, partial }) => !partial && !(kind === 'srt' && lacksSRT));
}

/** @type {(stream: string, placement?: API.Placement) => HTMLElement} */
function heading(stream, placement) {
  const traffic = model.traffic.get(stream), gbk = asGBK(stream);
  return h('div', null, h('h2', null, title(stream)), gbk && h('small', null, `Not UTF-8. In GBK it reads ${gbk}`),
    exactName(stream) !== title(stream) && h('small', null, `In commands: ${exactName(stream)}`),
    h('p', { class: 'soft' }, state(placement ? stateOf(placement) : 'not placed'), traffic && ` · ${rate(traffic.in)} in · ${rate(traffic.out)} out`));
}

/** @type {(why: Partial<API.Explanation>) => Child} */
const explain = ({ summary, do: next, placed, candidates = [] }) => [
  h('h3', null, 'Why there'), h('p', null, summary), next && h('p', { class: 'soft' }, `What to do: ${next}`),
  candidates.length > 0 && table('Candidates', [
    ['Origin', 'text', (c) => originLink(c.origin)],
    ['Load', 'number', (c) => c.score.toFixed(2)],
    ['Result', 'soft', (c) => (placed && originsOf(placed).includes(c.origin) && 'has the stream') || c.reason || (c.chosen ? 'next choice' : c.drawback ?? 'eligible')],
  ], candidates),
];

/** @type {(list: API.Sessions) => Child} */
function sessionList({ total, sessions }) {
  const filter = $('client')?.value, matches = matcher(filter);
  const rows = sessions.filter((s) => !filter || matches(searchable(s.client, s.kind, s.peer))).sort((a, b) => Number(b.publish) - Number(a.publish)).slice(0, maxSessions);
  return [
    h('div', { class: 'bar' }, h('h3', null, 'Sessions'),
      (total > maxSessions || filter) && h('input', { id: 'client', type: 'search', placeholder: 'Find a client', 'aria-label': 'Find a client', oninput: draw })),
    table('Sessions', [
      ['Client', 'text', (s) => s.client],
      ['Role', '', roleOf],
      ['Peer', 'optional', (s) => peerLink(s.peer)],
      ['Age', 'number optional', (s) => ago(s.started)],
      ['', 'action', (s) => model.write && h('button', { id: `kick-${s.id}`, onclick: () => kick(s) }, 'Kick…')], // needs no majority
    ], rows),
    rows.length < total && h('p', { class: 'soft' }, `${rows.length} of ${counted(total, 'session')} shown.`,
      sessions.length < total && ` The route and the search cover the oldest ${number(sessions.length)}.`),
  ];
}

/** @type {(session: API.Session) => string} */
function roleOf({ kind, publish, from_peer: isFromPeer }) {
  if (publish) return `${kind} publisher`;
  if (kind === 'pull') return 'pull';
  return `${kind} ${isFromPeer ? 'pull' : 'viewer'}`;
}

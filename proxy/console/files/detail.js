// The panel of one stream: route, placement, URLs, player and history.
import { get } from './api.js';
import { h, show, state, table } from './dom.js';
import { model } from './model.js';
import { closePlayer, player } from './player.js';
import { address, clock, number, rate, saying, title } from './words.js';

const aside = document.getElementById('detail');
const pause = 4000; // ms between refreshes
let shown = '';
let timer = 0;
let ports;

// closeDetail gives the focus back to the stream's link in the page.
export function closeDetail() {
  if (!shown) return;
  const held = aside.contains(document.activeElement);
  const link = held && document.querySelector(`#page a[href$="/${CSS.escape(shown)}"]`);
  shown = '';
  clearInterval(timer);
  closePlayer();
  aside.hidden = true;
  aside.replaceChildren();
  if (held) (link || document.getElementById('page')).focus({ preventScroll: true });
}

// detail shows a stream until closeDetail. close handles its close button.
export function detail(stream, close) {
  if (shown === stream) return;
  closeDetail();
  shown = stream;
  aside.hidden = false;
  aside.replaceChildren(
    h('div', { class: 'bar' }, h('h2', null, title(stream)), h('button', { id: 'close', 'aria-label': 'Close', onclick: close }, '✕')),
    h('div', { id: 'route' }), h('div', { id: 'player' }), h('div', { id: 'addresses' }), h('div', { id: 'why' }), h('div', { id: 'history' }));
  aside.focus(); // not its button, which an Enter held down would press
  showMedia(stream);
  look(stream);
  timer = setInterval(() => look(stream), pause);
}

async function showMedia(stream) {
  ports ??= await (await fetch('ports.json')).json();
  if (shown !== stream) return;
  const urls = addresses(stream);
  show(document.getElementById('addresses'), h('h3', null, 'Addresses'), h('dl', { class: 'urls' }, urls.map(([name, url]) => [
    h('dt', null, name), h('dd', null, h('code', null, url), h('button', { 'aria-label': `Copy ${name}`, onclick: (event) => copy(event.target, url) }, 'Copy'))])));
  player(document.getElementById('player'), Object.fromEntries(urls));
}

function addresses(stream) {
  const { path, app, name, vhost, query } = address(stream);
  const host = (bound) => (bound?.includes(':') ? `[${bound}]` : bound ?? location.hostname);
  const at = (scheme, kind) => `${scheme}://${host(ports.hosts?.[kind])}:${ports[kind]}`;
  const only = (kind) => ports.tls_only?.includes(kind);
  const web = (kind) => (location.protocol === 'https:' || only(kind) ? 'https' : 'http');
  const list = [];
  if (ports.rtmp) list.push(['RTMP', `${at(only('rtmp') ? 'rtmps' : 'rtmp', 'rtmp')}/${path}${query}`]);
  if (ports.http) {
    for (const [kind, end] of [['FLV', 'flv'], ['HLS', 'm3u8'], ['TS', 'ts']]) list.push([kind, `${at(web('http'), 'http')}/${path}.${end}${query}`]);
  }
  if (ports.api) {
    const more = query && `&${query.slice(1)}`;
    list.push(['WHEP', `${at(web('api'), 'api')}/rtc/v1/whep/?app=${encodeURIComponent(app)}&stream=${encodeURIComponent(name)}${more}`]);
  }
  if (ports.srt) list.push(['SRT', `${at('srt', 'srt')}?streamid=#!::${vhost && `h=${vhost},`}r=${path},m=request`]);
  return list;
}

async function copy(button, text) {
  // navigator.clipboard exists only on https and localhost.
  if (navigator.clipboard) await navigator.clipboard.writeText(text);
  else {
    getSelection().selectAllChildren(button.previousSibling);
    document.execCommand('copy');
  }
  button.textContent = 'Copied';
  setTimeout(() => { button.textContent = 'Copy'; }, 1500);
}

async function look(stream) {
  const [sessions, why, past] = await Promise.allSettled([
    get(`sessions?stream=${encodeURIComponent(stream)}`), get(`placements/${stream}/explain`), get(`placements/${stream}/history`)]);
  if (shown !== stream) return;
  if (sessions.value) show(document.getElementById('route'), route(stream, sessions.value));
  if (why.value) show(document.getElementById('why'), explain(why.value));
  if (past.value) show(document.getElementById('history'), history(past.value.events));
}

// route is the picture publisher -> peer -> origin -> peers with their viewers.
function route(stream, { total, sessions }) {
  const publishers = sessions.filter((s) => s.publish);
  const viewers = Map.groupBy(sessions.filter((s) => !s.publish), (s) => s.peer);
  const placement = model.streams.get(stream);
  const origin = placement && model.origins.find((o) => o.id === placement.origin);
  const carried = model.traffic.get(stream);
  const stop = (heading, cards) => h('div', { class: 'stop' }, h('h4', null, heading), cards.length ? cards : h('p', { class: 'soft' }, 'none'));
  const card = (name, ...notes) => h('div', { class: 'card' }, name, notes.filter(Boolean).map((note) => h('small', null, note)));
  const kinds = (of) => [...Map.groupBy(of, (s) => s.kind)].map(([kind, { length }]) => `${number(length)} ${kind}`).join(', ');
  return [
    h('div', { class: 'route' },
      stop('Publisher', publishers.map((s) => card(s.client.replace(/:\d+$/, ''), s.kind))),
      stop('Peer', publishers.map((s) => card(s.peer, carried && rate(carried.in)))),
      stop('Origin', placement ? [card(placement.origin, origin ? state(origin.state) : 'unknown')] : []),
      stop('Viewers', [...viewers].map(([peer, of]) => card(peer, kinds(of))))),
    h('p', { class: 'soft' }, `${number(total)} ${total === 1 ? 'session' : 'sessions'}, ${rate(carried?.out)} out`),
  ];
}

function explain({ placed, rule, pool, candidates }) {
  const because = placed ? `It is on ${placed.origin} since ${clock(placed.placed_at)}: the first placement wins.` : 'It is not placed. It would go to the one marked.';
  return [h('h3', null, 'Why there'), h('p', null, because, rule && ` Rule ${rule} wants pool ${pool}.`),
    candidates?.length > 0 && table('Candidates', [
      ['Origin', '', (c) => (c.chosen ? h('strong', null, c.origin) : c.origin)],
      ['Load', 'number', (c) => c.score.toFixed(2)],
      ['', 'soft', (c) => (c.chosen ? 'chosen' : c.reason || 'eligible')],
    ], candidates)];
}

const history = (events) => [h('h3', null, 'History'), table('History', [
  ['Time', 'time', (e) => clock(e.at)],
  ['Event', '', (e) => saying(e.kind)],
  ['', 'soft', (e) => [e.origin && `on ${e.origin}`, e.from && `from ${e.from}`, e.reason].filter(Boolean).join(', ')],
], events.toReversed())];

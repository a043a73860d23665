// The player page. It lists the live streams, and plays one on request or for
// ?stream=app/name&via=flv|hls|whep&key=KEY.
import { addressList, nameAdvice, urlsOf } from './addresses.js';
import { $, h, show } from './dom.js';
import { hostsFor } from './hosts.js';
import { players } from './media.js';
import { pathOf, title } from './names.js';
import { guessOffer, lookUp, offerFor, peer, sureURLs, targetOf, update } from './peer.js';
import { play } from './playback.js';
import { drawPublisher } from './publish.js';
import { firstOrigin, firstStream, refusals } from './setup.js';

const video = $('video');
const form = $('form');
const pause = 3000; // ms between updates
/** @type {{stream: string, query: string, offer?: Offer, hosts?: Hosts, stop?: () => void} | null} */
let playing = null;
let hasChosenProtocol = false;

// State for tests of the page.
const state = {
  error: '',
  get host() { return playing?.hosts?.current(); },
  get decodedFrames() { return video.getVideoPlaybackQuality().totalVideoFrames; },
  get currentTime() { return video.currentTime; },
};
Object.assign(window, { srsx: state });

/** @type {Say} */
function say(text, failed = false) {
  Object.assign($('status'), { textContent: text, className: failed ? 'error' : 'soft' });
  state.error = failed ? text : '';
}

/** @type {(target: {stream: string, query: string}) => Promise<void>} */
async function start({ stream: typed, query }) {
  playing?.stop?.();
  const stream = lookUp(typed);
  const wanted = { stream, query };
  playing = wanted;
  say('Connecting');
  video.controls = $('idle').hidden = true;
  draw();

  const offer = await offerFor(stream, query).catch(() => guessOffer(stream, query));
  if (playing !== wanted) return; // the user has moved on
  playing.offer = offer;

  playOneOf(playable(urlsOf(offer.addresses, peer.bases)), offer);
  draw();
}

// playable returns the URLs of the protocols that this browser has.
/** @type {(urls: Addresses) => Addresses} */
const playable = (urls) => Object.fromEntries(Object.entries(urls).filter(([protocol]) => players[protocol]?.isSupported()));

// playOneOf goes on to another protocol if the browser cannot decode the first, unless the user has chosen that.
// The codecs may differ: WebRTC has Opus where the others have AAC.
/** @type {(urls: Addresses, offer: Offer) => void} */
function playOneOf(urls, offer) {
  if (!playing) return;

  const sure = Object.entries(sureURLs(offer)).filter(([name]) => urls[name]);
  const protocol = selectProtocol(hasChosenProtocol || !sure.length ? urls : Object.fromEntries(sure));
  const { [protocol]: url, ...others } = urls;
  if (!url) {
    say('No origin serves this stream in a format that this browser plays.', true);
    return;
  }

  const source = { protocol, url, srs: offer.srs };
  const onUndecodable = () => { if (!hasChosenProtocol && Object.keys(others).length) playOneOf(others, offer); };
  playing.hosts = hostsFor(playing, source);
  playing.stop = play(video, source, say, { hosts: playing.hosts, onUndecodable });
}

// selectProtocol keeps the form's protocol if it has one of the URLs, and else selects the first that has.
/** @type {(urls: Addresses) => string} */
function selectProtocol(urls) {
  const usable = [...form.elements.via.options].filter(({ value }) => urls[value.toUpperCase()]);
  if (usable.length && !usable.some((option) => option.selected)) usable[0].selected = true;
  return (form.elements.via.value || 'flv').toUpperCase();
}

function stop() {
  playing?.stop?.();
  playing = null;
  video.controls = $('idle').hidden = false;
  say('');
  draw();
}

/** @type {(stream: string) => string} */
const linkTo = (stream) => `?${new URLSearchParams({ stream: pathOf(stream), ...(hasChosenProtocol && { via: form.elements.via.value }) })}`;

/** @type {(live: LiveStream) => HTMLElement} */
function listed({ stream }) {
  /** @type {(event: MouseEvent) => void} */
  const choose = (event) => {
    if (event.ctrlKey || event.metaKey) return; // opens a tab
    event.preventDefault();
    form.elements.stream.value = pathOf(stream);
    $('play').click();
    video.scrollIntoView({ block: 'nearest' });
  };
  return h('li', null, h('a', { href: linkTo(stream), 'aria-current': stream === playing?.stream && 'true', onclick: choose }, title(stream)));
}

/** @type {(...text: Child[]) => HTMLElement} */
const note = (...text) => h('p', { class: 'soft' }, text);

/** @type {() => Child} */
function listNote() {
  if (!peer.ports) return null;
  if (!peer.listed) {
    return note('Stream names are private. They are listed at ', h('code', null, `localhost:${peer.ports.http}`),
      ' on the peer’s own machine. To list them here, add your network to ', h('code', null, '-player-list'), '.');
  }
  if (peer.more) return note('There are more. Type the start of a name to find it.');
  if (peer.streams.length) return null;
  if (peer.prefix) return note(`No live stream starts with “${peer.prefix}”.`);
  return [h('p', null, 'No stream is live.'), peer.protocols.includes('rtmp') && firstStream(peer.bases)];
}

/** @type {() => Child} */
function setup() {
  if (!peer.no_origin) return null;
  if (peer.heartbeat) return firstOrigin(peer.heartbeat);
  return h('section', { class: 'card teach' }, h('h2', null, 'No origin is registered'),
    note('On the peer’s own machine, this page and ', h('code', null, 'srsx origin list'), ' show what to paste into srs.conf.'));
}

// offerProtocols leaves only the protocols of the playing stream in the form, unless that leaves none.
// Until a stream plays, it leaves out WebRTC if no origin serves that.
function offerProtocols() {
  const urls = playable(urlsOf(playing?.offer?.addresses ?? [], peer.bases));
  const options = [...form.elements.via.options];
  const hasWebRTC = peer.ports?.edge || peer.protocols.includes('rtc');
  const usable = options.filter(({ value }) => (playing?.offer ? urls[value.toUpperCase()] : value !== 'whep' || hasWebRTC));
  for (const option of options) option.hidden = option.disabled = usable.length > 0 && !usable.includes(option);
}

/** @type {(offer: Offer) => Child} */
const addresses = (offer) => [addressList(sureURLs(offer)), nameAdvice(offer, peer.bases)];

// followStream asks for the addresses again, because the stream may be at another kind of origin now.
async function followStream() {
  const before = playing;
  if (!before?.offer) return;
  const offer = await offerFor(before.stream, before.query).catch(() => null);
  if (!offer || playing !== before || JSON.stringify(offer) === JSON.stringify(before.offer)) return;

  before.offer = offer;
  const isStillServed = offer.addresses.some(({ kind }) => kind === form.elements.via.value);
  if (!isStillServed) await start(before);
}

function draw() {
  offerProtocols();
  Object.assign($('console'), { hidden: !peer.consoleURL, href: peer.consoleURL });
  $('find').hidden &&= !peer.more && peer.streams.length < 8;
  $('stop-playing').hidden = !playing;
  $('stage').hidden = !!peer.no_origin && !playing;
  show($('setup'), refusals(peer.refused ?? []), setup());
  show($('live'), h('ul', null, peer.streams.map(listed)), listNote());
  show($('addresses'), playing?.offer && addresses(playing.offer));
  drawPublisher();
}

async function refresh() {
  $('offline').hidden = await update($('find').value.trim()).then(() => true, () => false);
  await followStream();
  draw();
}

// poll pauses while a viewer without a list watches, so that a crowd costs no requests.
async function poll() {
  if (!document.hidden && (peer.listed || !playing)) await refresh();
  setTimeout(poll, pause);
}

form.onsubmit = (/** @type {SubmitEvent} */ event) => {
  event.preventDefault();
  const target = targetOf(form);
  start(target);
  history.replaceState(null, '', linkTo(lookUp(target.stream))); // without the key
};
form.elements.via.oninput = () => { hasChosenProtocol = true; };
form.elements.via.onchange = () => { if (playing) $('play').click(); };
$('find').oninput = refresh;
$('stop-playing').onclick = stop;
addEventListener('pagehide', stop);

await refresh();
const wanted = new URLSearchParams(location.search);
for (const name of /** @type {const} */ (['stream', 'via', 'key'])) {
  const value = wanted.get(name);
  if (value) form.elements[name].value = value;
}
hasChosenProtocol ||= wanted.has('via');
if (wanted.get('stream')) start(targetOf(form));
setTimeout(poll, pause);

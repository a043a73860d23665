// The player page. It lists the live streams, and plays one on request or for
// ?stream=app/name&via=flv|hls|whep&key=KEY.
import { addressList, nameAdvice, playAddresses } from './addresses.js';
import { $, h, show } from './dom.js';
import { pathOf, title } from './names.js';
import { lookUp, peer, targetOf, update } from './peer.js';
import { play } from './playback.js';
import { drawPublisher } from './publish.js';
import { firstOrigin, firstStream, refusals } from './setup.js';

const video = $('video');
const form = $('form');
const pause = 3000; // ms between updates
/** @type {{stream: string, query: string, stop?: () => void} | null} */
let playing = null;

// State for tests of the page.
const state = {
  error: '',
  get decodedFrames() { return video.getVideoPlaybackQuality().totalVideoFrames; },
  get currentTime() { return video.currentTime; },
};
Object.assign(window, { srsx: state });

/** @type {Say} */
function say(text, failed = false) {
  Object.assign($('status'), { textContent: text, className: failed ? 'error' : 'soft' });
  state.error = failed ? text : '';
}

// start plays the stream that the form names, and returns it.
/** @type {() => string} */
function start() {
  playing?.stop?.();
  const { stream, query } = targetOf(form);
  playing = { stream: lookUp(stream).stream, query };
  const protocol = (form.elements.via.value || 'flv').toUpperCase();
  const url = playAddresses(playing.stream, peer.bases, { protocols: ['http', 'rtc'] }, playing.query)[protocol];
  if (url) playing.stop = play(video, protocol, url, say);
  else say('WebRTC is not available for this stream. Choose another protocol.', true);
  video.controls = $('idle').hidden = true;
  draw();
  return playing.stream;
}

function stop() {
  playing?.stop?.();
  playing = null;
  video.controls = $('idle').hidden = false;
  say('');
  draw();
}

/** @type {(stream: string) => string} */
const linkTo = (stream) => `?${new URLSearchParams({ stream: pathOf(stream), via: form.elements.via.value })}`;

/** @type {(live: LiveStream) => HTMLElement} */
function listed({ stream }) {
  /** @type {(event: MouseEvent) => void} */
  const choose = (event) => {
    if (event.ctrlKey || event.metaKey) return; // opens a tab
    event.preventDefault();
    form.elements.stream.value = pathOf(stream);
    offerProtocols();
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

// offerProtocols leaves only the served protocols in the form, unless that leaves none.
function offerProtocols() {
  const found = lookUp(targetOf(form).stream), urls = playAddresses(found.stream, peer.bases, found);
  const options = [...form.elements.via.options];
  const usable = options.filter(({ value }) => urls[value.toUpperCase()]);
  for (const option of options) option.hidden = option.disabled = usable.length > 0 && !usable.includes(option);
  if (usable.length && !usable.some((option) => option.selected)) usable[0].selected = true;
}

/** @type {(found: LiveStream, query: string) => Child} */
const addresses = (found, query) => [addressList(playAddresses(found.stream, peer.bases, found, query)), nameAdvice(found.stream, peer.bases, found)];

function draw() {
  offerProtocols();
  Object.assign($('console'), { hidden: !peer.consoleURL, href: peer.consoleURL });
  $('find').hidden &&= !peer.more && peer.streams.length < 8;
  $('stop-playing').hidden = !playing;
  $('stage').hidden = !!peer.no_origin && !playing;
  show($('setup'), refusals(peer.refused ?? []), setup());
  show($('live'), h('ul', null, peer.streams.map(listed)), listNote());
  show($('addresses'), playing && addresses(lookUp(playing.stream), playing.query));
  drawPublisher();
}

async function refresh() {
  $('offline').hidden = await update($('find').value.trim()).then(() => true, () => false);
  draw();
}

// poll pauses while a viewer without a list watches, so that a crowd costs no requests.
async function poll() {
  if (!document.hidden && (peer.listed || !playing)) await refresh();
  setTimeout(poll, pause);
}

form.onsubmit = (/** @type {SubmitEvent} */ event) => {
  event.preventDefault();
  const stream = start();
  history.replaceState(null, '', linkTo(stream)); // without the key
};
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
if (wanted.get('stream')) start();
setTimeout(poll, pause);

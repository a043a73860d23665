// The player page. It lists the live streams, and plays one on request or for
// ?stream=app/name&via=flv|hls|whep&key=KEY.
import { addressList, nameAdvice, playAddresses } from './addresses.js';
import { $, h, show } from './dom.js';
import { play } from './media.js';
import { pathOf, title } from './names.js';
import { lookUp, peer, targetOf, update } from './peer.js';
import { drawPublisher } from './publish.js';
import { firstOrigin, firstStream, refusals } from './setup.js';

const video = $('video');
const form = $('form');
const pause = 3000; // ms between updates
let playing = null; // {stream, query, stop}

// State for tests of the page.
window.srsx = {
  error: '',
  get decodedFrames() { return video.getVideoPlaybackQuality().totalVideoFrames; },
  get currentTime() { return video.currentTime; },
};

function say(text, failed = false) {
  Object.assign($('status'), { textContent: text, className: failed ? 'error' : 'soft' });
  window.srsx.error = failed ? text : '';
}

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
}

const linkTo = (stream) => `?${new URLSearchParams({ stream: pathOf(stream), via: form.elements.via.value })}`;

function listed({ stream }) {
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

const note = (...text) => h('p', { class: 'soft' }, text);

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

const addresses = (found) => [addressList(playAddresses(found.stream, peer.bases, found, playing.query)), nameAdvice(found.stream, peer.bases, found)];

function draw() {
  offerProtocols();
  Object.assign($('console'), { hidden: !peer.consoleURL, href: peer.consoleURL });
  $('find').hidden &&= !peer.more && peer.streams.length < 8;
  $('stage').hidden = !!peer.no_origin && !playing;
  show($('setup'), refusals(peer.refused ?? []), setup());
  show($('live'), h('ul', null, peer.streams.map(listed)), listNote());
  show($('addresses'), playing && addresses(lookUp(playing.stream)));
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

form.onsubmit = (event) => {
  event.preventDefault();
  start();
  history.replaceState(null, '', linkTo(playing.stream)); // without the key
};
form.elements.via.onchange = () => { if (playing) $('play').click(); };
$('find').oninput = refresh;
addEventListener('pagehide', () => { playing?.stop?.(); playing = null; });

await refresh();
const wanted = new URLSearchParams(location.search);
for (const name of ['stream', 'via', 'key']) {
  if (wanted.get(name)) form.elements[name].value = wanted.get(name);
}
if (wanted.get('stream')) start();
setTimeout(poll, pause);

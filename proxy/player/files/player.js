// Plays ?stream=app/name&via=flv|hls from the peer that served the page.
import { playFLV, playHLS } from './media.js';

const $ = (id) => document.getElementById(id);
const video = $('video');
const form = $('form');
let stop = () => {};

// State for tests of the page.
window.srsx = {
  error: '',
  get decodedFrames() { return video.getVideoPlaybackQuality().totalVideoFrames; },
  get currentTime() { return video.currentTime; },
};

function say(text, failed = false) {
  $('status').textContent = text;
  window.srsx.error = failed ? text : '';
}

function play() {
  stop();
  const { stream, via } = Object.fromEntries(new FormData(form));
  const path = stream.split('/').map(encodeURIComponent).join('/');
  const url = new URL(`/${path}.${via === 'hls' ? 'm3u8' : 'flv'}`, location.href).href;
  $('url').textContent = url;
  say('connecting');
  stop = (via === 'hls' ? playHLS : playFLV)(video, url, (reason) => say(reason, true));
  video.play().catch(() => {}); // a browser may want a click first
}

video.addEventListener('playing', () => say('playing'));
video.addEventListener('waiting', () => say('waiting for media'));
form.addEventListener('submit', (event) => { event.preventDefault(); play(); });

const wanted = new URLSearchParams(location.search);
for (const name of ['stream', 'via']) {
  if (wanted.get(name)) form.elements[name].value = wanted.get(name);
}
play();

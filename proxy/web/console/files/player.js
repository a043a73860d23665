// The player in a stream's panel. It plays only on request, so that inspecting a stream adds no viewer.
import { post } from './api.js';
import { model } from './model.js';
import { $, h, show } from './player/dom.js';
import { players } from './player/media.js';
import { play } from './player/playback.js';
import { route } from './route.js';

/** @type {{protocol: string, stop: () => void} | null} */
let playing = null;
/** @type {Addresses} */
let urls = {};
let srs = false; // the origin is one

export function closePlayer() {
  playing?.stop();
  playing = null;
}

export const playerFrame = () => h('section', { class: 'teach' },
  h('div', { class: 'bar' }, h('h3', null, 'Play'), h('div', { id: 'tabs', role: 'group', 'aria-label': 'Play by' })),
  Object.assign(h('video', { id: 'video', controls: true, playsinline: true, hidden: true }), { muted: true }),
  h('p', { id: 'status', role: 'status' }), h('div', { id: 'addresses', class: 'teach' }));

/** @type {Say} */
function say(text, failed) {
  Object.assign($('status'), { textContent: text, className: failed ? 'error' : 'soft' });
}

// withPreview lets a user with write access play a stream whatever guards it. Others try it as any viewer.
/** @type {(url: string) => Promise<string>} */
async function withPreview(url) {
  const answer = model.write && await post('preview', { stream: route().stream }).catch(() => null);
  const here = `${url}${url.includes('?') ? '&' : '?'}srsx_located=1`; // the console may connect only to its own peer
  return answer ? `${here}&${answer.data.query}` : here;
}

/** @type {(protocol: string) => Promise<void>} */
async function toggle(protocol) {
  const wanted = playing?.protocol !== protocol;
  closePlayer();
  say('');
  $('video').hidden = !wanted;
  const started = wanted ? { protocol, stop() {} } : null;
  playing = started;
  drawPlayer(urls, srs);
  if (!started) return;
  const url = await withPreview(urls[protocol]);
  if (playing === started) started.stop = play($('video'), { protocol, url, srs }, say); // else the user has moved on
}

// drawPlayer shows a button for each address that a browser can play.
/** @type {(addresses: Addresses, isSRS: boolean) => void} */
export function drawPlayer(addresses, isSRS) {
  srs = isSRS;
  urls = addresses;
  show($('tabs'), Object.keys(players).filter((name) => urls[name]).map((name) => (
    h('button', { id: `play-${name}`, 'aria-pressed': String(playing?.protocol === name), onclick: () => toggle(name) }, name))));
}

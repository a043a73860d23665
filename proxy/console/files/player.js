// The player of a stream: a tab for each protocol that a browser can play.
import { h } from './dom.js';
import { playFLV, playHLS, playWHEP } from './player/media.js';

const ways = { FLV: playFLV, HLS: playHLS, WHEP: playWHEP };
let stop = () => {};

export function closePlayer() {
  stop();
  stop = () => {};
}

// player shows a tab for each playable URL. It plays only on request, so that inspecting a stream
// adds no viewer.
export function player(element, urls) {
  const video = h('video', { muted: true, controls: true, playsinline: true });
  const said = h('p', { class: 'soft', role: 'status' }, 'Choose how to play it.');
  const say = (text) => { said.textContent = text; };
  video.muted = true; // the attribute counts for the parser only
  video.addEventListener('playing', () => say('playing'));
  video.addEventListener('waiting', () => say('waiting for media'));
  const tabs = Object.keys(ways).filter((name) => urls[name]).map((name) => h('button', {
    role: 'tab', 'aria-selected': 'false', onclick: (event) => {
      closePlayer();
      for (const tab of tabs) tab.setAttribute('aria-selected', String(tab === event.target));
      say('connecting');
      stop = ways[name](video, urls[name], say);
      video.play().catch(() => {}); // a browser may want a click first
    },
  }, name));
  element.replaceChildren(h('div', { class: 'tabs', role: 'tablist', 'aria-label': 'Play by' }, tabs), video, said);
}

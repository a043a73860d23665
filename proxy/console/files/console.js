// The shell of the console: which page is shown, the banner, keys.
import { setToken } from './api.js';
import { detail, closeDetail } from './detail.js';
import { h, show } from './dom.js';
import { origins, peers } from './fleet.js';
import { model, onChange, refresh, start } from './model.js';
import { events, overview } from './overview.js';
import { streams, focusFilter } from './streams.js';

const $ = (id) => document.getElementById(id);
const pages = { overview, peers, origins, streams, events };

// place parses the address: a page and, after a slash, a stream.
function place() {
  const [page, ...stream] = location.hash.slice(1).split('/');
  return { page: pages[page] ? page : 'overview', stream: stream.join('/') };
}

function problem() {
  if (model.refused) return null; // the page asks for a token
  if (!model.connected) return 'This peer does not answer. What you see is as old as that.';
  if (model.undecided) return `New streams are refused, and nothing can be changed: ${model.undecided}. Known streams go on.`;
  if (model.silent.length) return `No figures from ${model.silent.join(', ')}: sums are without them.`;
  if (model.refusedOrigins.length) return 'The registration of an origin was refused. The page Origins says why.';
  return null;
}

function askForToken() {
  const enter = (event) => {
    event.preventDefault();
    setToken(new FormData(event.target).get('token'));
    location.reload();
  };
  return h('form', { class: 'token', onsubmit: enter },
    h('label', { for: 'token' }, `${model.refused.message}.`),
    h('input', { id: 'token', name: 'token', type: 'password', autocomplete: 'off', placeholder: 'token', required: true }),
    h('button', { class: 'main' }, 'Continue'));
}

function draw() {
  const { page, stream } = place();
  for (const link of document.querySelectorAll('nav a')) {
    if (link.hash === `#${page}`) link.setAttribute('aria-current', 'page');
    else link.removeAttribute('aria-current');
  }
  const wrong = problem();
  const banner = $('banner');
  if (banner.textContent !== (wrong ?? '')) banner.textContent = wrong ?? '';
  banner.hidden = !wrong;
  $('link').textContent = model.connected ? 'live' : 'no connection';
  $('link').className = model.connected ? 'state good' : 'state bad';
  $('access').textContent = model.connected && !model.write ? 'read only' : '';
  document.title = `${page} · srsx`;
  if (model.refused) {
    if (!$('token')) show($('page'), askForToken());
    closeDetail();
    return;
  }
  pages[page]($('page'));
  if (stream) detail(stream, () => { location.hash = page; });
  else closeDetail();
}

addEventListener('hashchange', ({ oldURL }) => {
  draw();
  if (new URL(oldURL).hash.split('/')[0] !== location.hash.split('/')[0]) scrollTo(0, 0);
});
addEventListener('keydown', (event) => {
  if (event.ctrlKey || event.metaKey || event.altKey || /^(INPUT|SELECT|TEXTAREA)$/.test(event.target.tagName)) return;
  const page = Object.keys(pages)[Number(event.key) - 1];
  if (page) location.hash = page;
  else if (event.key === '/') {
    event.preventDefault();
    location.hash = 'streams';
    setTimeout(focusFilter);
  } else if (event.key === 'Escape' && place().stream) location.hash = place().page;
});
onChange(draw);
window.srsx = { model, refresh }; // for tests and debugging
start();

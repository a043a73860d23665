// The shell of the console: which page is shown, and the banner.
import { setToken } from './api.js';
import { detail, closeDetail } from './detail.js';
import { events } from './events.js';
import { origins, peers } from './fleet.js';
import { onKey } from './keys.js';
import { model, onChange, refresh, start } from './model.js';
import { overview } from './overview.js';
import { link } from './parts.js';
import { $, h, show } from './player/dom.js';
import { route } from './route.js';
import { streams } from './streams.js';
import { moment } from './words.js';

const pages = { overview, peers, origins, streams, events };
let shownPage = '';

// problem returns the most serious problem, or null.
function problem(page) {
  const say = (headline, ...rest) => [h('strong', null, headline), ' ', rest];
  if (model.refused) return null; // the page asks for a token
  if (!model.connected) return say('This peer does not answer.', model.rates.length > 0 && `The page shows the state at ${moment(model.rates.at(-1).at)}.`);
  if (model.undecided) {
    return say('New streams are refused:', `${model.undecided.replace('placement undecided: ', '')}. Placed streams continue. `,
      link('peers', {}, 'See the peers'), model.remedy && h('small', null, `What to do: ${model.remedy}`));
  }
  if (model.origins.size && ![...model.origins.values()].some((o) => o.state === 'up')) {
    return say('New streams are refused:', 'every origin is down or draining. ', link('origins', {}, 'See the origins'));
  }
  if (model.silent.length) return say(`No figures from ${model.silent.join(', ')}.`, 'Sums and lists are incomplete.');
  if (model.refusedOrigins.length && page !== 'overview' && page !== 'origins') return say('An origin could not register.', link('origins', {}, 'See why'));
  return null;
}

function askForToken() {
  const enter = (event) => {
    event.preventDefault();
    setToken(new FormData(event.target).get('token'));
    location.reload();
  };
  return h('form', { class: 'card teach token', onsubmit: enter }, h('h2', null, 'Enter a token'),
    h('label', { for: 'token', class: 'soft' }, `The peer says: ${model.refused.message}. Use the value of its -token setting.`),
    h('input', { id: 'token', name: 'token', type: 'password', autocomplete: 'off', placeholder: 'token', required: true }),
    h('button', { class: 'main' }, 'Continue'));
}

function drawHeader(page) {
  for (const tab of document.querySelectorAll('nav a')) {
    if (tab.hash === `#${page}`) tab.setAttribute('aria-current', 'page');
    else tab.removeAttribute('aria-current');
  }
  const wrong = problem(page);
  show($('banner'), wrong);
  $('banner').hidden = !wrong;
  show($('link'), !model.refused && h('span', { class: `state ${model.connected ? 'good' : 'bad'}` }, model.connected ? 'connected' : 'no connection'));
  show($('access'), model.connected && !model.write && 'read only');
  Object.assign($('player'), { hidden: !model.bases.http, href: `${model.bases.http}/` });
  document.title = `${wrong ? '⚠ ' : ''}${page} · srsx`;
}

function draw() {
  if (model.connected === null) return;
  const { page: wanted, stream, params } = route();
  const page = Object.hasOwn(pages, wanted) ? wanted : 'overview';
  drawHeader(page);
  $('page').classList.toggle('stale', !model.connected && !model.refused);
  if (model.refused || !model.round) {
    show($('page'), model.refused && askForToken());
    closeDetail();
    return;
  }
  if (page !== shownPage) {
    shownPage = page;
    $('page').replaceChildren();
    scrollTo(0, 0);
  }
  pages[page]($('page'), params);
  for (const field of document.querySelectorAll('[data-param]')) {
    const value = params[field.dataset.param] ?? '';
    if (field.value !== value) field.value = value;
  }
  if (stream) detail(stream);
  else closeDetail();
}

addEventListener('hashchange', draw);
addEventListener('resize', draw);
addEventListener('keydown', onKey);
onChange(draw);
window.srsx = { model, refresh }; // for tests and debugging
start();

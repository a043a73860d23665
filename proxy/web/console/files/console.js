// The shell of the console: which page is shown, and the banner.
import { setToken } from './api.js';
import { channels } from './channels.js';
import { configProblem } from './config.js';
import { detail, closeDetail } from './detail.js';
import { events } from './events.js';
import { origins, peers } from './fleet.js';
import { onKey, tabs } from './keys.js';
import { model, onChange, refresh, start } from './model.js';
import { overview } from './overview.js';
import { link } from './parts.js';
import { $, h, show } from './player/dom.js';
import { route } from './route.js';
import { streamKeys } from './streamkeys.js';
import { streams } from './streams.js';
import { moment } from './words.js';

/** @type {Record<string, Page>} */
const pages = { overview, peers, origins, streams, events, keys: streamKeys, channels };
let shownPage = '';

// problem returns the most serious problem, or null.
/** @type {(page: string) => Child} */
function problem(page) {
  /** @type {(headline: string, ...rest: Child[]) => Child} */
  const say = (headline, ...rest) => [h('strong', null, headline), ' ', rest];
  if (model.refused) return null; // the page asks for a token
  const last = model.rates.at(-1);
  if (!model.connected) return say('This peer does not answer.', last && `The page shows the state at ${moment(last.at)}.`);
  if (model.undecided) {
    return say(model.alone ? 'Changes are refused:' : 'New streams are refused:', `${model.undecided}. Placed streams continue. `,
      link('peers', {}, 'See the peers'), model.remedy && h('small', null, `What to do: ${model.remedy}`));
  }
  if (model.origins.size && ![...model.origins.values()].some((o) => o.state === 'up')) {
    return say('New streams are refused:', 'every origin is down or draining. ', link('origins', {}, 'See the origins'));
  }
  if (model.clients?.reason) return say('In the last minute:', `${model.clients.text}.`, h('small', null, `What to do: ${model.clients.do}`));
  if (model.silent.length) return say(`No figures from ${model.silent.join(', ')}.`, 'Sums and lists are incomplete.');
  if (model.refusedOrigins.length && page !== 'overview' && page !== 'origins') return say('An origin could not register.', link('origins', {}, 'See why'));
  return configProblem();
}

/** @type {(refusal: Error) => HTMLElement} */
function askForToken(refusal) {
  /** @type {Listener<HTMLFormElement>} */
  const enter = (event) => {
    event.preventDefault();
    setToken(String(new FormData(event.currentTarget).get('token')));
    location.reload();
  };
  return h('form', { class: 'card teach token', onsubmit: enter }, h('h2', null, 'Enter a token'),
    h('label', { for: 'token', class: 'soft' }, `The peer says: ${refusal.message}. Use the value of its -token setting.`),
    h('input', { id: 'token', name: 'token', type: 'password', autocomplete: 'off', placeholder: 'token', required: true }),
    h('button', { class: 'main' }, 'Continue'));
}

/** @type {(page: string) => void} */
function drawHeader(page) {
  for (const tab of tabs()) {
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
    show($('page'), model.refused && askForToken(model.refused));
    closeDetail();
    return;
  }
  if (page !== shownPage) {
    shownPage = page;
    $('page').replaceChildren();
    scrollTo(0, 0);
  }
  pages[page]($('page'), params);
  for (const field of /** @type {NodeListOf<BoundField>} */ (document.querySelectorAll('[data-param]'))) {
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
Object.assign(window, { srsx: { model, refresh } }); // for tests and debugging
start();

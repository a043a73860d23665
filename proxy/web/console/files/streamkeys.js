// The stream keys. The peer selects each page of the list, because there may be a million.
import { ask, showDialog } from './actions.js';
import { get, post, remove } from './api.js';
import { model, refresh } from './model.js';
import { action, filterField, link, streamLink, table } from './parts.js';
import { addressList } from './player/addresses.js';
import { $, h, show } from './player/dom.js';
import { title } from './player/names.js';
import { route, setParams } from './route.js';
import { number } from './words.js';

const pageSize = 50;
const date = new Intl.DateTimeFormat('en-GB', { dateStyle: 'medium', timeStyle: 'short' });

// loaded is the last answer. request names the newest question, so that a slow answer to an older one is dropped.
/** @type {{request: string, page: API.KeyPage | null, error: string}} */
const loaded = { request: '', page: null, error: '' };

/** @type {(params: Params) => number} */
const startOf = (params) => Math.max(0, parseInt(params.start ?? '', 10) || 0);

/** @type {Page} */
export function streamKeys(page, params) {
  if (!document.getElementById('keys')) {
    Object.assign(loaded, { request: '', page: null, error: '' });
    page.replaceChildren(
      h('div', { class: 'bar top', oninput: () => setParams({ start: '' }) },
        h('h2', { id: 'keys-heading' }), filterField('Streams that start with'), h('span', { id: 'keys-actions' })),
      h('div', { id: 'keys', class: 'stack' }));
  }
  load(params);
  draw();
}

// load asks once for each refresh of the model and each change of the address.
/** @type {(params: Params) => Promise<void>} */
async function load(params) {
  const query = new URLSearchParams({ prefix: params.q?.trim() ?? '', start: String(startOf(params)), count: String(pageSize) });
  const request = `${model.round} ${query}`;
  if (request === loaded.request) return;
  loaded.request = request;
  const [answer] = await Promise.allSettled([get(`keys?${query}`)]);
  if (!loaded.request.endsWith(` ${query}`)) return;
  Object.assign(loaded, { page: answer.value ?? loaded.page, error: answer.reason?.message ?? '' });
  draw();
}

function draw() {
  const [heading, actions, list] = ['keys-heading', 'keys-actions', 'keys'].map((id) => document.getElementById(id));
  if (!heading || !actions || !list) return; // the user has left the page
  const { page, error } = loaded;
  show(heading, 'Stream keys ', page && h('span', { class: 'soft' }, number(page.total)));
  show(actions, action('create-key', 'Create a key…', askForKey));
  show(list, error && h('p', { class: 'card error' }, error), page && [keyTable(page), pager(page, route().params)]);
}

/** @type {(page: API.KeyPage) => HTMLElement} */
function keyTable({ keys }) {
  if (!keys.length) {
    const { q, start } = route().params;
    return h('p', { class: 'card soft' }, q || start ? ['No key matches. ', link('keys', {}, 'Show all keys')]
      : 'A stream key lets one user publish or play one stream. From its first key on, the stream needs one.');
  }
  return h('div', { class: 'card fleet' }, table('Stream keys', [
    ['Stream', 'name', (k) => [streamLink(k.stream), h('small', null, k.id)]],
    ['To', '', (k) => (k.play ? 'play' : 'publish')],
    ['Created', 'soft', (k) => date.format(new Date(k.created))],
    ['Expires', '', (k) => (k.expired ? h('span', { class: 'error' }, 'expired') : expiry(k))],
    ['Note', 'text wide', (k) => k.note || '–'],
    ['', 'action', (k) => action(`revoke-${k.id}`, 'Revoke…', () => revoke(k))],
  ], keys));
}

/** @type {(key: API.StreamKey) => string} */
const expiry = ({ expires }) => (expires ? date.format(new Date(expires)) : 'never');

/** @type {(page: API.KeyPage, params: Params) => Child} */
function pager({ total, keys }, params) {
  const start = startOf(params);
  /** @type {(to: number, text: string) => HTMLElement} */
  const go = (to, text) => link('keys', { q: params.q, start: to > 0 ? String(to) : '' }, text);
  return keys.length > 0 && total > pageSize && h('p', { class: 'bar' },
    h('span', { class: 'soft' }, `${number(start + 1)} to ${number(start + keys.length)} of ${number(total)}`),
    start > 0 && go(start - pageSize, 'Previous'), start + pageSize < total && go(start + pageSize, 'Next'));
}

/** @type {(key: API.StreamKey) => void} */
const revoke = (key) => ask({
  verb: 'Revoke',
  subject: `the key to ${key.play ? 'play' : 'publish'} ${title(key.stream)}`,
  effect: `This ends the sessions of the key ${key.id}${key.note && ` (${key.note})`}, and cannot be undone. The stream still needs a key afterwards.`,
  request: () => remove(`keys/${key.id}`),
});

function askForKey() {
  /** @type {(label: string, control: HTMLElement) => HTMLElement} */
  const field = (label, control) => h('label', { class: 'field' }, label, control);
  /** @type {(id: string, options: [value: string, text: string][]) => HTMLSelectElement} */
  const select = (id, options) => h('select', { id }, options.map(([value, text]) => h('option', { value }, text)));
  const stream = h('input', { id: 'key-stream', placeholder: 'live/studio', required: true, autofocus: true, autocapitalize: 'off', autocomplete: 'off' });
  const direction = select('key-direction', [['', 'publish'], ['play', 'play']]);
  const validity = select('key-for', [['', 'until it is revoked'], ['1d', 'a day'], ['7d', 'a week'], ['30d', '30 days'], ['365d', 'a year']]);
  const note = h('input', { id: 'key-note', placeholder: 'who gets it', autocomplete: 'off' });
  const problem = h('p', { id: 'key-problem', class: 'error', role: 'alert' });
  /** @type {(event: Event & {currentTarget: HTMLButtonElement}) => Promise<void>} */
  const create = async (event) => {
    event.preventDefault(); // the dialog stays, for the key or the error
    const button = event.currentTarget;
    if (!stream.reportValidity()) return;
    button.disabled = true;
    const request = { stream: stream.value.trim(), play: Boolean(direction.value), for: validity.value, note: note.value };
    await post('keys', request).then(
      (answer) => showKey(answer.data, answer.warnings ?? []),
      (/** @type {Error} */ error) => Object.assign(problem, { textContent: error.message }));
    button.disabled = false;
    await refresh();
  };
  showDialog('Create a stream key', [
    field('Stream', stream), field('To', direction), field('Valid for', validity), field('Note', note),
    h('p', { class: 'soft' }, 'From then on, the stream needs a key in this direction. A key to play disconnects the viewers that have none.'), problem,
  ], h('button', { type: 'button', onclick: () => $('dialog').close() }, 'Cancel'), h('button', { class: 'main', id: 'confirm', onclick: create }, 'Create'));
}

/** @type {(key: API.CreatedKey, warnings: string[]) => void} */
function showKey(key, warnings) {
  /** @type {(addresses: API.Address[]) => HTMLElement} */
  const byKind = (addresses) => addressList(Object.fromEntries(addresses.map(({ kind, url }) => [kind.toUpperCase(), url])));
  const forOBS = !key.play && key.server;
  $('dialog').close(); // it may have been closed while the request ran
  showDialog(`The key to ${key.play ? 'play' : 'publish'} ${title(key.stream)}`, h('div', { class: 'secret teach' },
    h('p', null, 'Copy it now: it is not shown again.'),
    key.closes?.map((text) => h('p', null, `This first key ${text}.`)),
    warnings.map((text) => h('p', { class: 'error' }, text)),
    forOBS && h('h3', null, 'In OBS, under Settings > Stream > Custom'),
    addressList({ ...forOBS && { Server: forOBS }, 'Stream Key': key.secret }),
    h('h3', null, key.play ? 'To play' : 'With other encoders'), byKind(key.addresses),
    key.public && [h('h3', null, 'Viewers use the public name'), byKind(key.public.filter(({ kind }) => kind === 'hls' || kind === 'flv'))],
  ), h('button', { class: 'main', id: 'done' }, 'Done'));
  const shown = $('dialog').firstChild;
  $('dialog').addEventListener('close', function forget() {
    if ($('dialog').open && shown?.isConnected) return; // the event of the form that this one replaced
    $('dialog').removeEventListener('close', forget);
    shown?.remove(); // with the secret
  });
}

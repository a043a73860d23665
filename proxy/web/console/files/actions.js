// The changes that an operator can make. Those that affect clients need a confirmation.
import { put, remove } from './api.js';
import { model, originName, refresh } from './model.js';
import { $, h } from './player/dom.js';
import { title } from './player/names.js';
import { counted } from './words.js';

/**
 * @typedef {object} Question
 * @property {string} verb
 * @property {string} subject
 * @property {string} effect
 * @property {HTMLLabelElement[]} [choices] each from choose
 * @property {(...values: string[]) => Promise<API.Written | void>} request
 */

/** @type {(heading: string, body: Child, ...buttons: HTMLButtonElement[]) => void} */
export function showDialog(heading, body, ...buttons) {
  $('dialog').replaceChildren(h('form', { method: 'dialog', class: 'teach' }, h('h2', { id: 'question' }, heading), body, h('menu', null, buttons)));
  $('dialog').showModal();
}

/** @type {(heading: string, text: string) => void} */
const tell = (heading, text) => showDialog(heading, h('p', null, text), h('button', { class: 'main' }, 'Close'));

/** @type {(verb: string, subject: string, request: () => Promise<API.Written | void>) => Promise<void>} */
async function perform(verb, subject, request) {
  await request().then(
    (answer) => answer?.warnings && tell(`${verb} ${subject}: warning`, answer.warnings.join('; ')),
    (/** @type {Error} */ error) => tell(`Could not ${verb.toLowerCase()} ${subject}`, error.message));
  await refresh();
}

// ask calls request after a confirmation, with the values of the choices.
/** @type {(question: Question) => void} */
export function ask({ verb, subject, effect, choices = [], request }) {
  const confirmed = () => perform(verb, subject, () => request(...choices.map((choice) => /** @type {HTMLSelectElement} */ (choice.control).value)));
  showDialog(`${verb} ${subject}?`, [h('p', null, effect), ...choices],
    h('button', { autofocus: true }, 'Cancel'), h('button', { class: 'main', id: 'confirm', onclick: confirmed }, verb));
}

/** @type {(label: string, options: [value: string, text: string][]) => HTMLLabelElement} */
const choose = (label, options) => h('label', null, `${label} `, h('select', null, options.map(([value, text]) => h('option', { value }, text))));

/** @type {(id: string) => Promise<void>} */
export const ready = (id) => perform('Take back', originName(id), () => put(`origins/${encodeURIComponent(id)}/ready`, {}));

/** @type {(id: string) => void} */
export const drain = (id) => ask({
  verb: 'Drain',
  subject: originName(id),
  effect: `It has ${counted(model.origins.get(id)?.streams, 'stream')}, and gets no new ones. RTMP and HTTP clients stay connected in a move. `
    + 'Clients that cannot move, such as WebRTC, must reconnect: at once, or at the deadline if there is one.',
  choices: [
    choose('Deadline for the remaining sessions', [['', 'none'], ['5m', 'after 5 minutes'], ['30m', 'after 30 minutes'], ['2h', 'after 2 hours']]),
    choose('Its streams', [['', 'move to other origins'], ['keep', 'stay']]),
  ],
  request: (deadline, keep) => put(`origins/${encodeURIComponent(id)}/drain`, { deadline, keep: Boolean(keep) }),
});

// obstacle is the placement's cannot_move.
/** @type {(stream: string, obstacle?: string) => void} */
export function move(stream, obstacle) {
  const placement = model.streams.get(stream);
  if (!placement) return tell(`Cannot move ${title(stream)}`, 'It is no longer placed.'); // the panel is not redrawn yet
  const { origin: from, source } = placement;
  if (source === 'origin') return tell(`Cannot move ${title(stream)}`, 'It came to its origin without srsx.');
  const others = [...model.origins.values()].filter((o) => o.state === 'up' && o.id !== from).sort((a, b) => a.streams - b.streams);
  if (!others.length) return tell(`Cannot move ${title(stream)}`, 'No other origin is up.');
  return ask({
    verb: 'Move',
    subject: title(stream),
    effect: `It leaves ${originName(from)} with ${counted(model.traffic.get(stream)?.sessions, 'session')}, ${obstacle ? `but ${obstacle}` : 'and clients stay connected'}.`,
    choices: [choose('Move to', others.map((o) => [o.id, `${originName(o.id)} (${counted(o.streams, 'stream')})`]))],
    request: (origin) => put(`placements/${stream}`, { origin }),
  });
}

/** @type {(session: API.Session) => void} */
export const kick = (session) => ask({
  verb: 'Kick',
  subject: `the ${session.publish ? 'publisher' : 'viewer'} ${session.client}`,
  effect: `This ends its session${session.publish ? ', and all viewers lose the picture' : ''}. The client may reconnect.`,
  request: () => remove(`sessions/${session.id}?${new URLSearchParams({ peer: session.peer })}`),
});

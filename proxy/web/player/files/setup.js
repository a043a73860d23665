// What both pages show until there is an origin and a stream.
import { copyable, h } from './dom.js';

/** @type {(block: string) => Child} */
export const heartbeatSteps = (block) => [
  h('p', null, 'Paste this into ', h('code', null, 'srs.conf'), ' and restart SRS. The origin appears here with its first heartbeat.'),
  copyable('the heartbeat block', block, 'pre'),
];

/** @type {(block: string) => HTMLElement} */
export const firstOrigin = (block) => h('section', { class: 'card teach' },
  h('h2', null, 'Add your first origin'),
  h('p', { class: 'soft' }, 'srsx sends each stream to an SRS server, its origin. None is registered yet.'),
  heartbeatSteps(block),
  h('p', { class: 'soft' }, 'To try it without SRS, run ', h('code', null, 'srsx agent -dev'), '.'));

/** @type {(list: API.RefusedRegistration[], max?: number) => Child} */
export const refusals = (list, max = 3) => list.length > 0 && h('section', { class: 'card teach refused' },
  h('h2', null, 'Refused registrations'),
  list.slice(0, max).map((r) => h('div', null,
    h('p', null, h('strong', null, r.device_id || r.server || 'An origin'), ` at ${r.ip || r.client} was refused by ${r.peer}: ${r.reason}.`),
    h('p', null, h('span', { class: 'soft' }, 'To allow it: '), `${r.remedy}.`))),
  list.length > max && h('p', { class: 'soft' }, `${list.length - max} more are on the console’s page Origins.`));

/** @type {(bases: Bases) => Child} */
export const firstStream = (bases) => bases.rtmp && [
  h('p', { class: 'soft' }, 'Point OBS or ffmpeg at this address, with a name of your choice:'),
  copyable('the publishing address', `${bases.rtmp}/live/mine`),
];

// How full the pools and the origins are.
import { model } from './model.js';
import { table } from './parts.js';
import { h } from './player/dom.js';
import { number } from './words.js';

const resources = { cpu: 'CPU', connections: 'connections', bandwidth: 'bandwidth', streams: 'streams', origins: 'no origin', '': '' };
const high = 0.8; // as in the alert SrsxPoolFull

/** @type {(share: number) => string} */
const percent = (share) => `${Math.round(100 * share)} %`;

// fullness shows the used share of the tightest resource, or a dash if no limit is known.
/** @type {(load?: API.Fullness) => Child} */
export function fullness(load) {
  if (!load?.tightest) return '–';
  return [h('span', { class: load.fullness >= high ? 'error' : null }, percent(load.fullness)), h('small', null, resources[load.tightest])];
}

/** @type {(pool: API.Pool) => Child} */
function canLose(pool) {
  const after = pool.origins > 1 && pool.tightest && h('small', null, `then ${percent(pool.fullness_after_loss)} full`);
  return [h('span', { class: `state ${pool.can_lose_origin ? 'good' : 'warn'}` }, pool.can_lose_origin ? 'yes' : 'no'), after];
}

/** @type {() => Child} */
export const poolTable = () => model.pools.length > 0 && h('div', { class: 'card fleet' }, table('Pools', [
  ['Pool', 'name', (p) => (p.name === '*' ? 'All origins' : p.name)],
  ['In service', 'number', (p) => number(p.origins)],
  ['Streams', 'number', (p) => number(p.streams)],
  ['Full', 'number', fullness],
  ['Can lose an origin', '', canLose],
], model.pools));

// fullestNote says in a few words how full the fullest pool is, or returns ''.
export function fullestNote() {
  const [fullest] = model.pools.filter((p) => p.tightest && p.origins > 0).sort((a, b) => b.fullness - a.fullness);
  if (!fullest) return '';
  return `${fullest.name === '*' ? '' : `${fullest.name} `}${percent(fullest.fullness)} full`;
}

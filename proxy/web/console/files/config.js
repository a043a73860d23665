// The configuration of the peers: where they differ, failed reloads, and what is in force at this one.
import { model } from './model.js';
import { link, table } from './parts.js';
import { h } from './player/dom.js';
import { moment } from './words.js';

const maxNamed = 4; // peers in the banner

/** @type {(test: (peer: API.PeerConfig) => unknown) => string} */
function namesOf(test) {
  const names = model.peerConfigs.filter(test).map((peer) => peer.name);
  return names.slice(0, maxNamed).join(', ') + (names.length > maxNamed ? ` and ${names.length - maxNamed} more` : '');
}

// configProblem returns the banner for the most serious problem, or null.
/** @type {() => Child} */
export function configProblem() {
  /** @type {[string, string][]} */
  const problems = [
    ['Clients are refused at', namesOf((peer) => peer.problem)],
    ['The configuration differs at', namesOf((peer) => peer.differs)],
    ['A reload has failed at', namesOf((peer) => peer.reload_error)],
  ];
  const worst = problems.find(([, names]) => names);
  return worst ? [h('strong', null, `${worst[0]} ${worst[1]}.`), ' ', link('peers', {}, 'See the configuration')] : null;
}

/** @type {(peer: API.PeerConfig) => Child} */
function condition(peer) {
  if (peer.silent) return h('span', { class: 'state idle' }, 'no answer');
  const notes = [
    peer.problem && ['bad', 'refuses clients', peer.problem],
    peer.differs && ['warn', 'differs', peer.differs.join(', ')],
    peer.reload_error && ['warn', `reload failed at ${moment(peer.reloaded ?? '')}`, peer.reload_error],
    !peer.reload_error && peer.origin_error && ['warn', 'static origins missing', peer.origin_error],
    peer.restart && ['warn', 'waits for a restart', peer.restart.join(', ')],
  ].filter((note) => Array.isArray(note));
  if (!notes.length) return h('span', { class: 'state good' }, 'ok');
  return notes.map(([tone, word, detail]) => h('div', { class: 'note' }, h('span', { class: `state ${tone}` }, word), h('small', null, detail)));
}

/** @type {(section: API.ConfigSection) => Child} */
const sectionText = ({ source, replaces, text }) => h('div', null,
  h('small', { class: 'soft' }, `From: ${source}`, replaces && `; replaces ${replaces}`), h('pre', null, text));

// configuration is the part of the page "Peers".
/** @type {(page: HTMLElement) => Child} */
export function configuration(page) {
  if (!model.config) return null;
  const { node, shared, sections } = model.config;
  const set = sections.filter((section) => section.source !== 'default');
  const summary = shared.version ? `shared version ${shared.version}, applied at ${moment(shared.applied ?? '')} by ${shared.by}` : 'each peer reads its own file';
  return [
    h('div', { class: 'bar top' }, h('h2', null, 'Configuration'), h('span', { class: 'soft' }, summary)),
    h('div', { class: 'card fleet' }, table('Configuration', [
      ['Peer', 'name', (peer) => peer.name],
      ['Shared version', '', (peer) => (peer.version ? String(peer.version) : '–')],
      ['State', 'wide', condition],
    ], model.peerConfigs)),
    set.length > 0 && h('details', { open: page.querySelector('details')?.open },
      h('summary', null, `Sections in force at ${node}`), h('div', { class: 'card teach sections' }, set.map(sectionText))),
  ];
}

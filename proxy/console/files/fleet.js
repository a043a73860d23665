// Peers and origins.
import { put } from './api.js';
import { h, show, state, table } from './dom.js';
import { model, refresh } from './model.js';
import { ago, number, rate } from './words.js';

export function peers(page) {
  show(page, h('h2', null, 'Peers'), table('Peers', [
    ['Peer', 'name', (m) => m.name],
    ['State', '', (m) => state(m.state)],
    ['Role', '', (m) => m.role],
    ['Sessions', 'number', (m) => number(m.sessions)],
    ['In', 'number', (m) => rate(model.peers.get(m.name)?.in)],
    ['Out', 'number', (m) => rate(model.peers.get(m.name)?.out)],
    ['Address', 'soft', (m) => m.addr],
    ['Version', 'soft', (m) => m.version],
    ['', '', (m) => m.insecure && h('span', { class: 'state bad' }, 'insecure')],
  ], model.members));
}

export function origins(page) {
  const most = Math.max(1, ...model.origins.map((o) => o.streams));
  show(page, h('h2', null, 'Origins'), table('Origins', [
    ['Origin', 'name', (o) => [o.id, o.device_id && h('small', null, o.device_id)]],
    ['State', '', (o) => [state(o.state), o.drain_until && h('small', null, `until ${new Date(o.drain_until).toLocaleTimeString('en-GB')}`)]],
    ['Streams', 'number', (o) => number(o.streams)],
    ['', 'meter', (o) => h('meter', { max: most, value: o.streams, 'aria-label': 'share of streams' })],
    ['Weight', 'number', (o) => number(o.weight)],
    ['CPU', 'number', (o) => o.load ? `${Math.round(o.load.CPUPercent)} %` : '–'],
    ['Heard', 'number', (o) => o.static ? 'static' : ago(o.last_seen)],
    ['Address', 'soft', (o) => o.endpoints.rtmp?.[0] ?? o.ip],
    ['', 'action', (o) => model.write && (o.state === 'draining'
      ? h('button', { id: `ready-${o.id}`, onclick: () => steer(o.id, 'ready', {}) }, 'Take back')
      : h('button', { id: `drain-${o.id}`, disabled: o.state === 'down', onclick: () => confirmDrain(o.id) }, 'Drain…'))],
  ], model.origins), ...refusedOrigins());
}

function refusedOrigins() {
  if (!model.refusedOrigins.length) return [];
  return [h('h2', { class: 'next' }, 'Refused registrations'), table('Refused registrations', [
    ['Origin', 'name', (r) => [r.device_id || r.server || 'unnamed', h('small', null, r.ip || r.client)]],
    ['Reason', 'sentence', (r) => r.reason],
    ['To allow it', 'sentence', (r) => r.remedy],
    ['Peer', 'soft', (r) => r.peer],
    ['Heard', 'number', (r) => ago(r.at)],
  ], model.refusedOrigins)];
}

async function steer(id, verb, body) {
  try {
    await put(`origins/${encodeURIComponent(id)}/${verb}`, body);
  } catch (refusal) {
    showMessage(`${verb} ${id}`, refusal.message);
  }
  await refresh();
}

function showMessage(heading, text) {
  const dialog = document.getElementById('dialog');
  dialog.replaceChildren(h('form', { method: 'dialog' }, h('h2', null, heading), h('p', null, text), h('menu', null, h('button', { class: 'main' }, 'Close'))));
  dialog.showModal();
}

function confirmDrain(id) {
  const streams = model.origins.find((o) => o.id === id)?.streams ?? 0;
  const dialog = document.getElementById('dialog');
  const drain = () => steer(id, 'drain', { deadline: dialog.querySelector('select').value });
  dialog.replaceChildren(h('form', { method: 'dialog' },
    h('h2', null, `Drain ${id}?`),
    h('p', null, `It gets no new stream. What it has goes on: ${number(streams)} ${streams === 1 ? 'stream' : 'streams'}.`),
    h('label', null, 'End what is left ', h('select', null,
      [['', 'never'], ['5m', 'after 5 minutes'], ['30m', 'after 30 minutes'], ['2h', 'after 2 hours']].map(([value, text]) => h('option', { value }, text)))),
    h('menu', null, h('button', { autofocus: true }, 'Cancel'), h('button', { class: 'main', id: 'confirm', onclick: drain }, 'Drain'))));
  dialog.showModal();
}

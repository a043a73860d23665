// The page's copy of the cluster state. Events update the streams, rates are polled every two
// seconds, and the rest is fetched after a related event.
import * as api from './api.js';

export const model = {
  write: false,
  connected: false,
  refused: null, // why the API denies access
  members: [],
  leader: '',
  undecided: '', // why no new stream is placed
  origins: [],
  refusedOrigins: [], // registrations that a peer has refused
  streams: new Map(), // stream -> placement
  traffic: new Map(), // stream -> {sessions, in, out}
  peers: new Map(), // name -> {sessions, in, out}
  silent: [], // peers that did not report their traffic
  unlisted: 0, // streams omitted from traffic
  events: [], // newest first
  rates: [], // {at, in, out} of the last minutes
};

const eventsKept = 500;
const ratesKept = 150;
const pause = 2000; // ms
const changed = new EventTarget();

export const onChange = (listener) => changed.addEventListener('change', listener);
const notify = () => changed.dispatchEvent(new Event('change'));
const sleep = (ms) => new Promise((done) => setTimeout(done, ms));

export const totals = () => {
  const sum = { sessions: 0, in: 0, out: 0 };
  for (const peer of model.peers.values()) {
    for (const key in sum) sum[key] += peer[key];
  }
  return sum;
};

// refresh fetches everything but the streams. A failed request keeps the old value.
export async function refresh() {
  const [access, members, leader, origins, traffic, registrations] = await Promise.allSettled(
    ['access', 'members', 'status/leader', 'origins', 'traffic', 'registrations/refused'].map(api.get));
  const refusal = access.status === 'rejected' ? access.reason : null;
  model.refused = refusal instanceof api.Refusal ? refusal : null;
  model.connected = !refusal;
  if (access.value) model.write = access.value.write;
  if (members.value) model.members = members.value.members;
  if (leader.value) {
    model.leader = leader.value.leader;
    model.undecided = leader.value.undecided ?? '';
  }
  if (origins.value) model.origins = origins.value.origins;
  if (registrations.value) model.refusedOrigins = registrations.value.refused;
  if (traffic.value) {
    model.traffic = new Map(traffic.value.streams.map((t) => [t.stream, t]));
    model.peers = new Map(traffic.value.peers.map((p) => [p.name, p]));
    model.silent = traffic.value.silent;
    model.unlisted = traffic.value.unlisted;
    const { in: bytesIn, out } = totals();
    model.rates.push({ at: Date.now(), in: bytesIn, out });
    model.rates.splice(0, model.rates.length - ratesKept);
  }
  notify();
}

let askNow = () => {};

async function poll() {
  for (;;) {
    const started = performance.now();
    const woken = new Promise((ask) => { askNow = ask; });
    await refresh();
    const interval = Math.max(pause, 10 * (performance.now() - started)); // a large cluster is asked less often
    await Promise.race([sleep(interval), woken]);
  }
}

// apply applies a stream event.
function apply(event) {
  const placement = model.streams.get(event.stream);
  switch (event.kind) {
    case 'placed': case 'moved': case 'replaced':
      model.streams.set(event.stream, {
        stream: event.stream, origin: event.origin, epoch: event.epoch, placed_at: event.at, publishing: placement?.publishing ?? false,
      });
      break;
    case 'released': case 'forgotten':
      if (!placement || placement.epoch <= event.epoch || !event.epoch) model.streams.delete(event.stream);
      break;
    case 'published': case 'unpublished':
      if (placement) model.streams.set(event.stream, { ...placement, publishing: event.kind === 'published' });
      break;
  }
}

// follow reloads the streams whenever events may have been lost, then applies the events that
// arrived during the reload.
async function follow() {
  for (;;) {
    let onStreamEvent = null; // handles stream events; null while past events arrive
    const load = async () => {
      const early = [];
      onStreamEvent = (event) => early.push(event);
      const { placements } = await api.get('placements');
      model.streams = new Map(placements.map((p) => [p.stream, p]));
      early.forEach(apply);
      onStreamEvent = apply;
      notify();
    };
    const connection = new AbortController();
    try {
      model.events = [];
      await api.events((event) => {
        model.events.unshift(event);
        model.events.length = Math.min(model.events.length, eventsKept);
        if (event.stream) onStreamEvent?.(event);
        else if (onStreamEvent) askNow();
        soon();
      }, () => load().catch(() => connection.abort()), connection.signal);
    } catch { /* the peer is down or denies access: refresh reports which */ }
    await sleep(pause);
  }
}

let planned = 0;
function soon() {
  planned ||= setTimeout(() => { planned = 0; notify(); }, 100);
}

export function start() {
  poll();
  follow();
}

// The page's copy of the cluster state. Events update the streams, rates are polled every two
// seconds, and the rest is fetched after a related event.
import * as api from './api.js';
import { basesOf } from './player/addresses.js';
import { troubleName } from './verdicts.js';

/** @type {Model} */
export const model = {
  round: 0, // counts the successful refreshes
  bases: {}, // of this peer's media listeners
  write: false,
  connected: null, // until the first answer or failure
  refused: null, // why the API denies access
  members: [],
  peerConfigs: [], // the state of each member's configuration
  config: null, // in force at this peer
  leader: '',
  undecided: '', // why no new stream is placed
  alone: false, // the peer still places the streams of its own encoders
  remedy: '', // for undecided
  origins: new Map(), // by id, ordered by name
  pools: [], // empty without a leader
  loads: new Map(), // by the id of the origin
  heartbeat: '', // the block for srs.conf
  refusedOrigins: [], // registrations that a peer has refused
  streams: new Map(), // by stream
  streamsLoaded: false,
  traffic: new Map(), // by stream
  trouble: new Map(), // the health of streams in trouble, by stream
  troubleTotal: 0, // also those beyond maxTrouble
  clients: undefined, // whether they are served
  peers: new Map(), // by name
  silent: [], // peers that did not report their traffic
  unlisted: 0, // streams omitted from traffic
  streamEvents: [], // newest first
  clusterEvents: [], // kept apart, so that stream events cannot push them out
  rates: [], // of the last minutes
};

export const eventsKept = 200; // of each list, as at the peer
const ratesKept = 15 * 60000; // ms
const maxRateGap = 30000; // ms
const maxTrouble = 500; // streams
const pause = 2000; // ms
const changed = new EventTarget();

/** @type {(listener: () => void) => void} */
export const onChange = (listener) => changed.addEventListener('change', listener);
const notify = () => changed.dispatchEvent(new Event('change'));
/** @type {(ms: number) => Promise<void>} */
const sleep = (ms) => new Promise((done) => setTimeout(done, ms));

/** @type {() => API.Traffic} */
export const totals = () => {
  const sum = { sessions: 0, in: 0, out: 0 };
  for (const peer of model.peers.values()) {
    sum.sessions += peer.sessions;
    sum.in += peer.in;
    sum.out += peer.out;
  }
  return sum;
};

/** @type {(id: string) => string} */
export const originName = (id) => model.origins.get(id)?.name ?? id;

// originsOf lists the origins of a placement, the primary first.
/** @type {(placement: API.Placement) => string[]} */
export const originsOf = ({ origin, copies = [] }) => [...new Set([origin, ...copies.map((c) => c.origin)])];

// stateOf also calls a stream live that reaches its origin without a peer, if viewers get media.
/** @type {(placement: API.Placement) => string} */
export function stateOf({ stream, origin, publishing, copies }) {
  if (model.origins.get(origin)?.state === 'down') return 'origin down';
  const trouble = model.trouble.get(stream);
  if (trouble) return troubleName(trouble.verdict);
  if (copies?.some((c) => c.state === 'leaving' || (c.state === 'joining' && c.replaces))) return 'moving';
  return publishing || (model.traffic.get(stream)?.out ?? 0) > 0 ? 'live' : 'waiting';
}

// fillRates loads the peers' history when the page opens, and after it slept or lost its connection.
async function fillRates() {
  const last = model.rates.at(-1)?.at ?? 0;
  if (Date.now() - last < maxRateGap) return;
  const { step, rates } = await api.get('traffic/history');
  const dated = rates.map((r, i) => ({ ...r, at: Date.now() - 1000 * step * (rates.length - i) }));
  model.rates = [...model.rates.filter((r) => r.at <= last), ...dated.filter((r) => r.at > last)];
}

async function loadPorts() {
  if (!('http' in model.bases)) model.bases = basesOf(await (await fetch('ports.json')).json());
}

let configRead = ''; // the peers' states when model.config was read

// loadConfig reads the sections, which may be large, only after a peer has changed.
async function loadConfig() {
  model.peerConfigs = (await api.get('config/peers')).peers;
  const states = JSON.stringify(model.peerConfigs);
  if (states === configRead) return;
  model.config = await api.get('config');
  configRead = states;
}

const byName = new Intl.Collator('en', { numeric: true });

// refresh fetches everything but the streams. A failed request keeps the old value.
export async function refresh() {
  const [access, members, leader, origins, traffic, registrations, capacity, trouble] = await Promise.allSettled([
    api.get('access'), api.get('members'), api.get('status/leader'), api.get('origins'), api.get('traffic'), api.get('registrations/refused'),
    api.get('capacity'), api.get(`health/streams?trouble&count=${maxTrouble}`), fillRates(), loadPorts(), loadConfig(),
  ]);
  const refusal = access.status === 'rejected' ? access.reason : null;
  model.refused = refusal instanceof api.Refusal && refusal.status < 500 ? refusal : null;
  model.connected = !refusal;
  if (access.value) Object.assign(model, { write: access.value.write, round: model.round + 1 });
  if (members.value) model.members = members.value.members;
  if (leader.value) {
    model.leader = leader.value.leader;
    model.alone = leader.value.alone ?? false;
    model.undecided = leader.value.undecided ?? '';
    model.remedy = leader.value.do ?? '';
  }
  if (origins.value) model.origins = new Map(origins.value.origins.sort((a, b) => byName.compare(a.name, b.name)).map((o) => [o.id, o]));
  if (registrations.value) Object.assign(model, { refusedOrigins: registrations.value.refused, heartbeat: registrations.value.heartbeat });
  model.pools = capacity.value?.pools ?? []; // an old figure would mislead
  model.loads = new Map(capacity.value?.origins.map((o) => [o.id, o]));
  if (trouble.value) Object.assign(model, { trouble: new Map(trouble.value.streams.map((s) => [s.stream, s])), troubleTotal: trouble.value.total });
  model.clients = trouble.value?.clients;
  if (traffic.value) {
    model.traffic = new Map(traffic.value.streams.map((t) => [t.stream, t]));
    model.peers = new Map(traffic.value.peers.map((p) => [p.name, p]));
    model.silent = traffic.value.silent;
    model.unlisted = traffic.value.unlisted;
    model.rates = [...model.rates.filter((r) => r.at > Date.now() - ratesKept), { at: Date.now(), ...totals() }];
  }
  notify();
}

let askNow = () => {};

// poll asks a large cluster less often. One slow refresh does not count, since it may have any cause.
async function poll() {
  let tookBefore = 0; // ms
  for (;;) {
    const started = performance.now();
    /** @type {Promise<void>} */
    const woken = new Promise((ask) => { askNow = ask; });
    await refresh();
    const took = performance.now() - started;
    const interval = Math.max(pause, 10 * Math.min(took, tookBefore));
    tookBefore = took;
    await Promise.race([sleep(interval), woken]);
  }
}

// apply applies a stream event.
/** @type {(event: API.StreamEvent) => void} */
function apply(event) {
  const placement = model.streams.get(event.stream);
  const current = { source: event.source, copies: event.copies };
  switch (event.kind) {
    case 'placed': case 'moved': case 'replaced':
      model.streams.set(event.stream, {
        stream: event.stream, origin: event.origin, epoch: event.epoch ?? 0, publishing: placement?.publishing ?? false, ...current,
        placed_at: placement && placement.epoch === event.epoch ? placement.placed_at : event.at,
      });
      break;
    case 'released': case 'forgotten':
      if (!placement || !event.epoch || placement.epoch <= event.epoch) model.streams.delete(event.stream);
      break;
    case 'published': case 'unpublished':
      if (placement) model.streams.set(event.stream, { ...placement, ...current, publishing: event.kind === 'published' });
      break;
    case 'stream-health': case 'channel-switched': case 'channel-assigned': // these say nothing of the placement
      break;
    default: // its origins have changed, and with them the text that the filter caches
      if (placement) model.streams.set(event.stream, { ...placement, ...current, text: null, ...event.kind === 'promoted' && { origin: event.origin } });
  }
}

// follow reloads the streams whenever events may have been lost, then applies the events that
// arrived during the reload.
async function follow() {
  for (;;) {
    /** @type {((event: API.StreamEvent) => void) | null} */
    let onStreamEvent = null; // handles stream events; null while past events arrive
    /** @type {Pick<Model, 'streamEvents' | 'clusterEvents'>} */
    const events = { streamEvents: [], clusterEvents: [] };
    let order = 0;
    const load = async () => {
      Object.assign(model, events); // the old ones stay while the peer is down
      /** @type {API.StreamEvent[]} */
      const early = [];
      onStreamEvent = (event) => early.push(event);
      const { placements } = await api.get('placements');
      model.streams = new Map(placements.map((p) => [p.stream, p]));
      model.streamsLoaded = true;
      early.forEach(apply);
      onStreamEvent = apply;
      notify();
    };
    const connection = new AbortController();
    try {
      await api.events((event) => {
        const list = event.stream ? events.streamEvents : events.clusterEvents;
        list.unshift({ ...event, order: order++ });
        list.splice(eventsKept);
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
  planned ||= setTimeout(() => { planned = 0; notify(); }, 250);
}

export function start() {
  poll();
  follow();
}

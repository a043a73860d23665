// What the player page knows of the peer that served it.
import { basesOf, urlsOf } from './addresses.js';
import { forWHIP, inURL, joinQuery, parsePath, partsOf, pathOf } from './names.js';

// peer is the JSON of player.status, with the base URLs of the listeners and of the console. The
// defaults let the page play behind a proxy that does not forward player.json.
/** @type {Partial<PeerStatus> & Pick<PeerStatus, 'protocols' | 'streams'> & {bases: Bases, consoleURL?: string | false, prefix?: string}} */
export const peer = { protocols: ['http'], streams: [], bases: { http: location.origin } };

const onThisHost = /^(localhost|127(\.\d+){3}|\[::1\])$/.test(location.hostname);
/** @type {Promise<boolean> | false | undefined} */
let forwardsRTC;
let requests = 0;

/** @type {<Params extends Record<string, string>>(base: string, params: Params) => Promise<Params extends {stream: string} ? Offer : PeerStatus>} */
async function get(base, params) {
  const response = await fetch(`${base}player.json?${new URLSearchParams(params)}`, { signal: AbortSignal.timeout?.(5000) });
  if (!response.ok) throw new Error(`the peer answered ${response.status}`);
  return response.json();
}

// update fetches the status, with the live streams that start with prefix. A browser on the peer's
// host gets more from the system API.
/** @type {(prefix: string) => Promise<void>} */
export async function update(prefix) {
  const request = ++requests;
  let status = await get('/', { prefix });
  const direct = status.ports.http === (location.port || (location.protocol === 'https:' ? '443' : '80'));
  let consoleURL = onThisHost && direct && status.system && `${location.protocol}//${location.hostname}:${status.system}/console/`;
  if (consoleURL) status = await get(consoleURL, { prefix }).catch(() => { consoleURL = ''; return status; });
  const bases = { ...basesOf(status.ports), http: location.origin };
  // A reverse proxy may forward /rtc/ too. Only a WHIP endpoint sends Accept-Post.
  forwardsRTC ??= !direct && fetch('/rtc/v1/whip/', { method: 'OPTIONS' }).then((r) => r.headers.has('Accept-Post'), () => false);
  if (await forwardsRTC) bases.rtc = location.origin;
  if (request === requests) Object.assign(peer, status, { bases, consoleURL, prefix });
}

// lookUp returns the listed stream that a typed name means, or else that name.
/** @type {(stream: string) => string} */
export function lookUp(stream) {
  const live = peer.streams.map((s) => s.stream);
  return live.find((s) => s === stream) ?? live.find((s) => pathOf(s) === pathOf(stream)) ?? live.find((s) => s === forWHIP(stream)) ?? stream;
}

// offerFor asks the peer for the addresses of a stream.
/** @type {(stream: string, query: string, publish?: boolean) => Promise<Offer>} */
export async function offerFor(stream, query, publish = false) {
  return get(peer.consoleURL || '/', { stream, query, publish: String(publish) });
}

// guessOffer lets the page play while player.json does not answer. These addresses are never shown.
/** @type {(stream: string, query: string) => Offer} */
export function guessOffer(stream, query) {
  const { vhost, app, name } = partsOf(stream);
  /** @type {(kind: string, extension: string) => OfferedAddress} */
  const guess = (kind, extension) => (
    { kind, listener: 'http', rest: `/${inURL(`${app}/${name}`)}${extension}?${joinQuery(query, vhost && `vhost=${vhost}`)}`, partial: true });
  return { addresses: [guess('flv', '.flv'), guess('hls', '.m3u8')] };
}

// sureURLs returns the URLs that are known to play. SRS plays SRT only from an SRT publisher.
/** @type {(offer: Offer) => Addresses} */
export const sureURLs = (offer) => urlsOf(offer.addresses.filter(({ kind, partial }) => !partial && kind !== 'srt'), peer.bases);

// targetOf reads a form's fields stream and key. The key may be a whole query, such as token=abc.
/** @type {(form: StreamForm) => {stream: string, query: string}} */
export function targetOf(form) {
  const { stream, query } = parsePath(form.elements.stream.value);
  const key = form.elements.key.value.trim().replace(/^\?/, '');
  return { stream, query: joinQuery(query, !key || /^[\w-]+=[^=]/.test(key) ? key : `key=${encodeURIComponent(key)}`) };
}

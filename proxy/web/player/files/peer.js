// What the player page knows of the peer that served it.
import { basesOf } from './addresses.js';
import { forWHIP, joinQuery, parsePath, pathOf } from './names.js';

// peer is the JSON of player.status, with the base URLs of the listeners and of the console. The
// defaults let the page play behind a proxy that does not forward player.json.
/** @type {Partial<PeerStatus> & Pick<PeerStatus, 'protocols' | 'streams'> & {bases: Bases, consoleURL?: string | false, prefix?: string}} */
export const peer = { protocols: ['http'], streams: [], bases: { http: location.origin } };

const onThisHost = /^(localhost|127(\.\d+){3}|\[::1\])$/.test(location.hostname);
/** @type {Promise<boolean> | false | undefined} */
let forwardsRTC;
let requests = 0;

/** @type {(base: string, prefix: string) => Promise<PeerStatus>} */
async function get(base, prefix) {
  const response = await fetch(`${base}player.json?${new URLSearchParams({ prefix })}`, { signal: AbortSignal.timeout?.(5000) });
  if (!response.ok) throw new Error(`the peer answered ${response.status}`);
  return response.json();
}

// update fetches the status, with the live streams that start with prefix. A browser on the peer's
// host gets more from the system API.
/** @type {(prefix: string) => Promise<void>} */
export async function update(prefix) {
  const request = ++requests;
  let status = await get('/', prefix);
  const direct = status.ports.http === (location.port || (location.protocol === 'https:' ? '443' : '80'));
  let consoleURL = onThisHost && direct && status.system && `${location.protocol}//${location.hostname}:${status.system}/console/`;
  if (consoleURL) status = await get(consoleURL, prefix).catch(() => { consoleURL = ''; return status; });
  const bases = { ...basesOf(status.ports), http: location.origin };
  // A reverse proxy may forward /rtc/ too. Only a WHIP endpoint sends Accept-Post.
  forwardsRTC ??= !direct && fetch('/rtc/v1/whip/', { method: 'OPTIONS' }).then((r) => r.headers.has('Accept-Post'), () => false);
  if (await forwardsRTC) bases.rtc = location.origin;
  if (request === requests) Object.assign(peer, status, { bases, consoleURL, prefix });
}

// lookUp returns the listed stream that a typed name means. For any other
// stream, the protocols are those of all origins.
/** @type {(stream: string) => LiveStream} */
export const lookUp = (stream) => peer.streams.find((s) => s.stream === stream)
  ?? peer.streams.find((s) => pathOf(s.stream) === pathOf(stream))
  ?? peer.streams.find((s) => s.stream === forWHIP(stream))
  ?? { stream, protocols: peer.protocols };

// targetOf reads a form's fields stream and key. The key may be a whole query, such as token=abc.
/** @type {(form: StreamForm) => {stream: string, query: string}} */
export function targetOf(form) {
  const { stream, query } = parsePath(form.elements.stream.value);
  const key = form.elements.key.value.trim().replace(/^\?/, '');
  return { stream, query: joinQuery(query, !key || /^[\w-]+=[^=]/.test(key) ? key : `key=${encodeURIComponent(key)}`) };
}

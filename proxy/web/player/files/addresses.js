// The URLs of a stream at this peer.
import { copyable, h } from './dom.js';
import { decode, inURL, joinQuery, partsOf } from './names.js';

// basesOf returns scheme://host:port for each enabled listener, and whether the peer is an edge.
/** @type {(ports: Ports) => Bases} */
export function basesOf(ports) {
  /** @type {(listener: 'rtmp' | 'http' | 'api' | 'srt', scheme: string) => string} */
  const base = (listener, scheme) => {
    const bound = ports.hosts?.[listener];
    const host = bound?.includes(':') ? `[${bound}]` : bound ?? location.hostname;
    const tls = ports.tls_only?.includes(listener) || (scheme === 'http' && location.protocol === 'https:');
    return ports[listener] && `${scheme}${tls ? 's' : ''}://${host}:${ports[listener]}`;
  };
  return { rtmp: base('rtmp', 'rtmp'), http: base('http', 'http'), rtc: base('api', 'http'), srt: base('srt', 'srt'), edge: ports.edge };
}

/** @type {(vhost: string, query: string) => string} */
const searchOf = (vhost, query) => joinQuery(vhost && `vhost=${vhost}`, query).replace(/^./, '?$&');

// rtcAddress returns the URL of a stream for kind whip or whep. A browser would escape an apostrophe in
// a query, so such a name goes into the path.
/** @type {(base: string, kind: 'whip' | 'whep', stream: string, query: string) => string} */
export function rtcAddress(base, kind, stream, query) {
  const { vhost, app, name } = partsOf(stream);
  const path = inURL(`${app}/${name}`), search = searchOf(vhost, query);
  if (path.includes("'")) return `${base}/${path}/${kind}${search}`;
  return `${base}/rtc/v1/${kind}/?${joinQuery(`app=${inURL(app)}`, `stream=${inURL(name)}`, search.slice(1))}`;
}

// lostInURL reports whether the origin is an SRS that cannot find the stream by any HTTP URL.
/** @type {(stream: string, origin: Serves) => boolean | undefined} */
const lostInURL = (stream, origin) => origin.srs && inURL(stream.replaceAll('%2F', '/')) !== decode(stream);

// playAddresses returns URLs by protocol name.
/** @type {(stream: string, bases: Bases, origin: Serves, query?: string) => Addresses} */
export function playAddresses(stream, bases, origin, query = '') {
  const { vhost, app, name } = partsOf(stream);
  const path = inURL(`${app}/${name}`), search = searchOf(vhost, query);
  /** @type {(protocol: 'rtmp' | 'http' | 'rtc' | 'srt') => boolean} */
  const has = (protocol) => !!bases[protocol] && origin.protocols.includes(protocol);
  /** @type {(protocol: 'http' | 'rtc') => boolean} */
  const web = (protocol) => has(protocol) && !lostInURL(stream, origin);
  // RTMP and SRT have no escapes, so a name that is not text or has their separators has no address.
  const literal = decode(`${app}/${name}`);
  /** @type {(separators: RegExp) => boolean} */
  const fits = (separators) => !!literal && !separators.test(literal);
  const srtKeys = [vhost && `h=${vhost}`, `r=${literal}`, ...query.split('&'), 'm=request'].filter(Boolean);
  return Object.fromEntries([
    ['FLV', (web('http') || (bases.edge && bases.http && origin.protocols.includes('rtmp'))) && `${bases.http}/${path}.flv${search}`],
    ['HLS', web('http') && `${bases.http}/${path}.m3u8${search}`],
    ['WHEP', bases.rtc && web('rtc') && !/[,;&=]/.test(path) && rtcAddress(bases.rtc, 'whep', stream, query)],
    ['RTMP', has('rtmp') && fits(/[?#]/) && `${bases.rtmp}/${literal}${search}`],
    ['SRT', has('srt') && fits(/[,?#&;=+%]/) && `${bases.srt}?streamid=#!::${srtKeys.join(',')}`],
  ].filter(([, url]) => url));
}

/** @type {(urls: Addresses) => HTMLElement} */
export const addressList = (urls) => h('dl', { class: 'urls' },
  Object.entries(urls).map(([name, url]) => [h('dt', null, name), h('dd', null, copyable(name, url))]));

// nameAdvice explains the addresses that are missing because of the stream's name.
/** @type {(stream: string, bases: Bases, origin: Serves) => Child} */
export function nameAdvice(stream, bases, origin) {
  const { app, name } = partsOf(stream);
  return lostInURL(stream, origin) && h('p', { class: 'soft' }, 'SRS cannot serve this name over HTTP or WebRTC. Publish it with the escapes typed out, as ',
    h('code', null, inURL(`${app}/${name}`)), !bases.edge && [', or start srsx with ', h('code', null, '-role both'), ' to play it as FLV'], '.');
}

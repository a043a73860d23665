// The URLs of a stream at this peer. The peer writes what follows the port, in package address.
import { copyable, h } from './dom.js';

// basesOf returns scheme://host:port for each enabled listener, and whether the peer is an edge.
/** @type {(ports: Ports) => Bases} */
export function basesOf(ports) {
  /** @type {(listener: string, scheme: string, port: string) => string} */
  const base = (listener, scheme, port) => {
    const bound = ports.hosts?.[listener];
    const host = bound?.includes(':') ? `[${bound}]` : bound ?? location.hostname;
    const tls = ports.tls_only?.includes(listener) || (scheme === 'http' && location.protocol === 'https:');
    return port && `${scheme}${tls ? 's' : ''}://${host}:${port}`;
  };
  const further = Object.entries(ports.further ?? {}).map(([name, port]) => [name, base(name, name, port)]);
  return {
    ...Object.fromEntries(further), edge: ports.edge,
    rtmp: base('rtmp', 'rtmp', ports.rtmp), http: base('http', 'http', ports.http), rtc: base('api', 'http', ports.api), srt: base('srt', 'srt', ports.srt),
  };
}

const shownFirst = ['flv', 'hls', 'whep', 'whip'];

// urlsOf returns the URLs at the enabled listeners, by protocol name.
/** @type {(addresses: OfferedAddress[], bases: Bases) => Addresses} */
export function urlsOf(addresses, bases) {
  const kinds = new Set([...shownFirst, ...addresses.map(({ kind }) => kind)]);
  const sorted = [...kinds].flatMap((kind) => addresses.filter((address) => address.kind === kind));
  return Object.fromEntries(sorted.flatMap(({ kind, listener, rest }) => {
    const base = bases[listener === 'api' ? 'rtc' : listener];
    return base ? [[kind.toUpperCase(), base + rest]] : [];
  }));
}

/** @type {(urls: Addresses) => HTMLElement} */
export const addressList = (urls) => h('dl', { class: 'urls' },
  Object.entries(urls).map(([name, url]) => [h('dt', null, name), h('dd', null, copyable(name, url))]));

// nameAdvice explains the addresses that are missing because of the stream's name.
/** @type {(offer: Offer, bases: Bases) => Child} */
export function nameAdvice(offer, bases) {
  return !!offer.type_out && h('p', { class: 'soft' }, 'SRS cannot serve this name over HTTP or WebRTC. Publish it with the escapes typed out, as ',
    h('code', null, offer.type_out), !bases.edge && [', or start srsx with ', h('code', null, '-role both'), ' to play it as FLV'], '.');
}

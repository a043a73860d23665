// The URLs of a stream at this peer. ports is the JSON of player.Ports.
import { copyable, h } from './dom.js';
import { decode, joinQuery, partsOf } from './names.js';

// basesOf returns scheme://host:port for each enabled listener.
export function basesOf(ports) {
  const base = (listener, scheme) => {
    const bound = ports.hosts?.[listener];
    const host = bound?.includes(':') ? `[${bound}]` : bound ?? location.hostname;
    const tls = ports.tls_only?.includes(listener) || (scheme === 'http' && location.protocol === 'https:');
    return ports[listener] && `${scheme}${tls ? 's' : ''}://${host}:${ports[listener]}`;
  };
  return { rtmp: base('rtmp', 'rtmp'), http: base('http', 'http'), rtc: base('api', 'http'), srt: base('srt', 'srt') };
}

// rtcAddress returns the URL of a stream for kind whip or whep.
export function rtcAddress(base, kind, stream, query) {
  const { vhost, app, name } = partsOf(stream);
  const value = (part) => part.replace(/[&+=]/g, encodeURIComponent);
  return `${base}/rtc/v1/${kind}/?${joinQuery(`app=${value(app)}`, `stream=${value(name)}`, vhost && `vhost=${vhost}`, query)}`;
}

// playAddresses returns URLs by protocol name. served lists the origin's protocols as its heartbeat
// names them.
export function playAddresses(stream, bases, served, query = '') {
  const { vhost, app, name } = partsOf(stream);
  const path = `${app}/${name}`;
  const search = joinQuery(vhost && `vhost=${vhost}`, query).replace(/^./, '?$&');
  const has = (protocol) => bases[protocol] && served.includes(protocol);
  // RTMP and SRT have no escapes, so a name that is not text or has their separators has no address.
  const literal = decode(path);
  const fits = (separators) => literal && !separators.test(literal);
  const srtKeys = [vhost && `h=${vhost}`, `r=${literal}`, ...query.split('&'), 'm=request'].filter(Boolean);
  return Object.fromEntries([
    ['FLV', has('http') && `${bases.http}/${path}.flv${search}`],
    ['HLS', has('http') && `${bases.http}/${path}.m3u8${search}`],
    ['WHEP', has('rtc') && rtcAddress(bases.rtc, 'whep', stream, query)],
    ['RTMP', has('rtmp') && fits(/[?#]/) && `${bases.rtmp}/${literal}${search}`],
    ['SRT', has('srt') && fits(/[,?#&;=+%]/) && `${bases.srt}?streamid=#!::${srtKeys.join(',')}`],
  ].filter(([, url]) => url));
}

export const addressList = (urls) => h('dl', { class: 'urls' },
  Object.entries(urls).map(([name, url]) => [h('dt', null, name), h('dd', null, copyable(name, url))]));

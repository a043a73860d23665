// Stream names. A name is any bytes, so the pages keep it as the API's key: vhost/app/name with
// percent escapes.

const defaultVHost = '__defaultVhost__';

// decode returns the text of an escaped part, or null if it is not UTF-8.
export function decode(part) {
  try {
    return decodeURIComponent(part);
  } catch {
    return null;
  }
}

// bytesOf reads text in which %XX is a byte.
const bytesOf = (text) => text.split(/(%[0-9a-f]{2})/i).flatMap((piece, i) => (
  i % 2 ? parseInt(piece.slice(1), 16) : [...new TextEncoder().encode(piece)]));

// escapePart escapes the same bytes as the API.
const escapePart = (text) => String.fromCharCode(...bytesOf(text))
  .replace(/[^\w.~$&+=:@-]/g, (c) => `%${c.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`);

// parseKey reads [vhost/]app/name, with or without escapes. The default app is live.
export function parseKey(text) {
  const [name, app = 'live', vhost = defaultVHost] = text.split('/').reverse();
  return [vhost, app, name].map(escapePart).join('/');
}

// parsePath reads a stream as a URL names it: app/name?query, where the app may have slashes and
// the query may name the vhost. Like SRS, it drops spaces.
export function parsePath(text) {
  const [path, ...queries] = text.replaceAll(' ', '').split('?');
  const pairs = queries.join('&').split('&');
  const parts = path.split('/').filter(Boolean);
  const vhost = pairs.find((pair) => pair.startsWith('vhost='));
  return {
    stream: [vhost?.slice(6) || defaultVHost, parts.slice(0, -1).join('/') || 'live', parts.at(-1) ?? ''].map(escapePart).join('/'),
    query: joinQuery(...pairs.filter((pair) => pair !== vhost)),
  };
}

export const joinQuery = (...parts) => parts.filter(Boolean).join('&');

// partsOf splits a key into escaped parts. vhost is empty for the default one.
export function partsOf(stream) {
  const [vhost, app, name] = stream.split('/');
  return { vhost: vhost === defaultVHost ? '' : vhost, app: app.replaceAll('%2F', '/'), name };
}

// readable keeps the escapes of invisible characters, and of a part that is not UTF-8.
const readable = (part) => decode(part)?.replace(/[/%?\p{C}\p{Z}]/gu, encodeURIComponent) ?? part;

// title is a stream's name for people. parseKey reads it back.
export function title(stream) {
  const short = stream.startsWith(`${defaultVHost}/`) ? stream.slice(defaultVHost.length + 1) : stream;
  return short.includes('%') ? short.split('/').map(readable).join('/') : short;
}

// pathOf is the inverse of parsePath.
export function pathOf(stream) {
  const { vhost, app, name } = partsOf(stream);
  return `${app}/${name}`.split('/').map(readable).join('/') + (vhost && `?vhost=${vhost}`);
}

// asGBK reads a name that is not UTF-8 as GBK, which encoders on Chinese Windows send. It returns ''
// for other names.
export function asGBK(stream) {
  if (decode(stream) !== null) return '';
  const text = new TextDecoder('gbk').decode(new Uint8Array(bytesOf(title(stream))));
  return text.includes('\ufffd') ? '' : text;
}

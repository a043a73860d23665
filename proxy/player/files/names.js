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

const escapeLiteral = (text) => escapePart(text.replaceAll('%', '%25'));

// inURL keeps only the escapes that a URL's path needs, because SRS decodes none.
export const inURL = (escaped) => escaped.replace(/%(2[15789AC]|3B|5[BD])/g, decodeURIComponent);

// forWHIP returns the stream under which a browser can publish a name. SRS would cut it at a comma
// or another separator of a query, so their escapes become part of the name.
export const forWHIP = (stream) => stream.replace(/[&=]/g, encodeURIComponent).replace(queryMarks, '%25$1');
const queryMarks = /%(2[67C]|3[BD])/g; // & ' , ; =

// parseKey reads [vhost/]app/name, with or without escapes. The default app is live.
export function parseKey(text) {
  const [name, app = 'live', vhost = defaultVHost] = text.split('/').reverse();
  return [vhost, app, name].map(escapePart).join('/');
}

// parsePath reads a stream as a URL names it: app/name?query, where the app may have slashes and
// the query may name the vhost. The result is the stream that SRS sees in a browser's request: it
// takes escapes literally.
export function parsePath(text) {
  const [path, ...queries] = text.replaceAll(' ', '').split('?');
  const pairs = queries.join('&').split('&');
  const parts = path.split('/').filter(Boolean).map((part) => inURL(escapeLiteral(part)));
  const vhost = pairs.find((pair) => pair.startsWith('vhost='));
  const name = parts.pop() ?? '';
  return {
    stream: [vhost?.slice(6) || defaultVHost, parts.join('/') || 'live', name].map(escapeLiteral).join('/'),
    query: joinQuery(...pairs.filter((pair) => pair !== vhost)),
  };
}

export const joinQuery = (...parts) => parts.filter(Boolean).join('&');

// partsOf splits a key into escaped parts. vhost is empty for the default one.
export function partsOf(stream) {
  const [vhost, app, name] = stream.split('/');
  return { vhost: vhost === defaultVHost ? '' : vhost, app: app.replaceAll('%2F', '/'), name };
}

const invisible = /[\p{C}\p{Z}]/gu;

// withLetters decodes the escapes that a browser writes for letters outside ASCII.
const withLetters = (text) => text.replace(/(%[89A-F][0-9A-F])+/g, (run) => decode(run)?.replace(invisible, encodeURIComponent) ?? run);

function shorten(stream, format) {
  const short = stream.startsWith(`${defaultVHost}/`) ? stream.slice(defaultVHost.length + 1) : stream;
  return short.includes('%') ? short.split('/').map((part) => (decode(part) === null ? part : format(decode(part)))).join('/') : short;
}

// exactName is the name that the srsx commands print and take.
export const exactName = (stream) => shorten(stream, (text) => text.replace(/[/%]/g, encodeURIComponent).replace(invisible, encodeURIComponent));

// title is a stream's name for people. Invisible characters and parts that are not UTF-8 stay escaped.
export const title = (stream) => shorten(stream, (text) => withLetters(text).replace(queryMarks, decodeURIComponent).replace(invisible, encodeURIComponent));

// pathOf returns the text for parsePath that gives the stream's URL.
export function pathOf(stream) {
  const { vhost, app, name } = partsOf(stream);
  return withLetters(inURL(`${app}/${name}`)) + (vhost && `?vhost=${vhost}`);
}

// asGBK reads a name that is not UTF-8 as GBK, which encoders on Chinese Windows send. It returns ''
// for other names.
export function asGBK(stream) {
  if (decode(inURL(stream).replace(/%(?![0-9a-f]{2})/gi, '')) !== null) return '';
  const text = new TextDecoder('gbk').decode(new Uint8Array(bytesOf(title(stream))));
  return text.includes('\ufffd') ? '' : text;
}

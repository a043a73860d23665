// Stream names. A name is any bytes, so the pages keep it as the API's key: vhost/app/name with
// percent escapes.

const defaultVHost = '__defaultVhost__';

// decode returns the text of an escaped part, or null if it is not UTF-8.
/** @type {(part: string) => string | null} */
export function decode(part) {
  try {
    return decodeURIComponent(part);
  } catch {
    return null;
  }
}

// bytesOf reads text in which %XX is a byte.
/** @type {(text: string) => number[]} */
const bytesOf = (text) => text.split(/(%[0-9a-f]{2})/i).flatMap((piece, i) => (
  i % 2 ? parseInt(piece.slice(1), 16) : [...new TextEncoder().encode(piece)]));

// escapePart escapes the same bytes as the API.
/** @type {(text: string) => string} */
const escapePart = (text) => String.fromCharCode(...bytesOf(text))
  .replace(/[^\w.~$&+=:@-]/g, (c) => `%${c.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`);

/** @type {(text: string) => string} */
const escapeLiteral = (text) => escapePart(text.replaceAll('%', '%25'));

// inURL keeps only the escapes that a URL's path needs, because SRS decodes none.
/** @type {(escaped: string) => string} */
export const inURL = (escaped) => escaped.replace(/%(2[15789AC]|3B|5[BD])/g, decodeURIComponent);

// forWHIP returns the stream under which a browser can publish a name. SRS would cut it at a comma
// or another separator of a query, so their escapes become part of the name.
/** @type {(stream: string) => string} */
export const forWHIP = (stream) => stream.replace(/[&=]/g, encodeURIComponent).replace(queryMarks, '%25$1');
const queryMarks = /%(2[67C]|3[BD])/g; // & ' , ; =

// parseKey reads [vhost/]app/name, with or without escapes. The default app is live.
/** @type {(text: string) => string} */
export function parseKey(text) {
  const [name, app = 'live', vhost = defaultVHost] = text.split('/').reverse();
  return [vhost, app, name].map(escapePart).join('/');
}

// parsePath reads a stream as a URL names it: app/name?query, where the app may have slashes and
// the query may name the vhost. The result is the stream that SRS sees in a browser's request: it
// takes escapes literally.
/** @type {(text: string) => {stream: string, query: string}} */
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

/** @type {(...parts: string[]) => string} */
export const joinQuery = (...parts) => parts.filter(Boolean).join('&');

// partsOf splits a key into escaped parts. vhost is empty for the default one.
/** @type {(stream: string) => {vhost: string, app: string, name: string}} */
export function partsOf(stream) {
  const [vhost, app, name] = stream.split('/');
  return { vhost: vhost === defaultVHost ? '' : vhost, app: app.replaceAll('%2F', '/'), name };
}

const invisible = /[\p{C}\p{Z}]/gu;

// withLetters decodes the escapes that a browser writes for letters outside ASCII.
/** @type {(text: string) => string} */
const withLetters = (text) => text.replace(/(%[89A-F][0-9A-F])+/g, (run) => decode(run)?.replace(invisible, encodeURIComponent) ?? run);

/** @type {(stream: string, format: (text: string) => string) => string} */
function shorten(stream, format) {
  const short = stream.startsWith(`${defaultVHost}/`) ? stream.slice(defaultVHost.length + 1) : stream;
  if (!short.includes('%')) return short;
  return short.split('/').map((part) => {
    const text = decode(part);
    return text === null ? part : format(text);
  }).join('/');
}

// exactName is the name that the srsx commands print and take.
/** @type {(stream: string) => string} */
export const exactName = (stream) => shorten(stream, (text) => text.replace(/[/%]/g, encodeURIComponent).replace(invisible, encodeURIComponent));

// title is a stream's name for people. Invisible characters and parts that are not UTF-8 stay escaped.
/** @type {(stream: string) => string} */
export const title = (stream) => shorten(stream, (text) => withLetters(text).replace(queryMarks, decodeURIComponent).replace(invisible, encodeURIComponent));

// pathOf returns the text for parsePath that gives the stream's URL.
/** @type {(stream: string) => string} */
export function pathOf(stream) {
  const { vhost, app, name } = partsOf(stream);
  return withLetters(inURL(`${app}/${name}`)) + (vhost && `?vhost=${vhost}`);
}

// asGBK reads a name that is not UTF-8 as GBK, which encoders on Chinese Windows send. It returns ''
// for other names.
/** @type {(stream: string) => string} */
export function asGBK(stream) {
  if (decode(inURL(stream).replace(/%(?![0-9a-f]{2})/gi, '')) !== null) return '';
  const text = new TextDecoder('gbk').decode(new Uint8Array(bytesOf(title(stream))));
  return text.includes('\ufffd') ? '' : text;
}

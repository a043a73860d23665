// Formatting of figures and names.

const count = new Intl.NumberFormat('en');

export const number = (n) => count.format(n ?? 0);

// known formats a figure that may be missing. A missing figure must not look like zero.
export const known = (show, value, missing) => (value == null && missing ? '–' : show(value));

// rate formats bytes a second as bits a second.
export function rate(bytes) {
  let bits = 8 * (bytes ?? 0);
  if (bits < 1) return '0';
  for (const unit of ['bit/s', 'kbit/s', 'Mbit/s', 'Gbit/s']) {
    if (bits < 1000 || unit === 'Gbit/s') return `${bits >= 100 ? Math.round(bits) : bits.toFixed(1)} ${unit}`;
    bits /= 1000;
  }
}

export function ago(time) {
  if (!time) return '–';
  const seconds = Math.max(0, Math.round((Date.now() - new Date(time)) / 1000));
  if (seconds < 60) return `${seconds} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min`;
  if (seconds < 86400) return `${Math.floor(seconds / 3600)} h`;
  return `${Math.floor(seconds / 86400)} d`;
}

export const clock = (time) => new Date(time).toLocaleTimeString('en-GB');

const usual = '__defaultVhost__/';

// title is a stream as people write it; the API's key has its vhost and escapes.
export function title(stream) {
  return decodeURIComponent(stream.startsWith(usual) ? stream.slice(usual.length) : stream);
}

// address is the path of a stream at the media ports, and the vhost in its query.
export function address(stream) {
  const [vhost, app, name] = stream.split('/');
  const path = decodeURIComponent(app).split('/').map(encodeURIComponent).join('/') + '/' + name;
  const named = vhost + '/' === usual ? '' : vhost;
  return { path, app: decodeURIComponent(app), name: decodeURIComponent(name), vhost: named, query: named && `?vhost=${named}` };
}

const sayings = {
  'placed': 'placed', 'moved': 'moved by an operator', 'replaced': 'placed again', 'forgotten': 'forgotten by an operator',
  'released': 'released', 'published': 'publisher came', 'unpublished': 'publisher left',
  'origin-up': 'origin up', 'origin-down': 'origin down', 'origin-draining': 'origin draining',
  'origin-drained': 'origin drained', 'origin-removed': 'origin removed', 'leader': 'leads', 'leader-lost': 'no leader',
  'peer-alive': 'peer came', 'peer-failed': 'peer failed', 'peer-left': 'peer left',
};

export const saying = (kind) => sayings[kind] ?? kind;

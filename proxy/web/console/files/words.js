// Formatting of figures and times.

const count = new Intl.NumberFormat('en');

/** @type {(n?: number) => string} */
export const number = (n) => count.format(n ?? 0);

/** @type {(n: number | undefined, noun: string) => string} */
export const counted = (n, noun) => `${number(n)} ${noun}${n === 1 ? '' : 's'}`;

// known formats a figure that may be missing. A missing figure must not look like zero.
/** @type {<Value>(show: (value: Value) => string, value: Value, missing: boolean) => string} */
export const known = (show, value, missing) => (value == null && missing ? '–' : show(value));

// rate formats bytes a second as bits a second.
/** @type {(bytes?: number) => string} */
export function rate(bytes) {
  let bits = 8 * (bytes ?? 0);
  if (bits < 1) return '0';
  let unit = 'bit/s';
  for (const larger of ['kbit/s', 'Mbit/s', 'Gbit/s']) {
    if (bits < 1000) break;
    bits /= 1000;
    unit = larger;
  }
  return `${bits >= 100 ? Math.round(bits) : bits.toFixed(1)} ${unit}`;
}

/** @type {(bytes: number) => string} */
export function size(bytes) {
  const units = ['B', 'kB', 'MB', 'GB', 'TB'];
  const power = Math.min(units.length - 1, Math.floor(Math.log10(Math.max(1, bytes)) / 3));
  const value = bytes / 1000 ** power;
  return `${power === 0 || value >= 100 ? Math.round(value) : value.toFixed(1)} ${units[power]}`;
}

/** @type {(time: string | null) => string} */
export function ago(time) {
  if (!time) return '–';
  const seconds = Math.max(0, Math.round((Date.now() - new Date(time).getTime()) / 1000));
  if (seconds < 60) return `${seconds}s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)}m`;
  if (seconds < 86400) return `${Math.floor(seconds / 3600)}h`;
  return `${Math.floor(seconds / 86400)}d`;
}

const timeOfDay = new Intl.DateTimeFormat('en-GB', { timeStyle: 'medium' });
const day = new Intl.DateTimeFormat('en-GB', { day: 'numeric', month: 'short' });

/** @type {(time: string | number) => string} */
export const clock = (time) => timeOfDay.format(new Date(time));

// moment is clock, with the date unless it is today.
/** @type {(time: string | number) => string} */
export function moment(time) {
  const date = day.format(new Date(time));
  return date === day.format() ? clock(time) : `${date} ${clock(time)}`;
}

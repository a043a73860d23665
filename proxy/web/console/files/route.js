// The address holds the whole view, so that a link shows the same: #page[/stream][?parameters].
import { parseKey } from './player/names.js';

/** @type {() => {page: string, stream: string, params: Params}} */
export function route() {
  const [, page, stream, query] = location.hash.match(/^#?([^/?]*)\/?([^?]*)\??(.*)$/) ?? [];
  return { page: page || 'overview', stream: stream && parseKey(stream), params: Object.fromEntries(new URLSearchParams(query)) };
}

// href is the inverse of route. It omits empty parameters.
/** @type {(view: {page: string, stream?: string, params?: Params}) => string} */
export function href({ page, stream = '', params = {} }) {
  const query = String(new URLSearchParams(Object.entries(params).flatMap(([name, value]) => (value ? [[name, value]] : []))));
  return `#${page}${stream && `/${stream}`}${query && `?${query}`}`;
}

// withStream is the current view with the panel of a stream, or without a panel for ''.
/** @type {(stream: string) => string} */
export const withStream = (stream) => href({ ...route(), stream });

// setParams changes the view without a new entry in the browser's history.
/** @type {(changes: Params) => void} */
export function setParams(changes) {
  const now = route();
  history.replaceState(null, '', href({ ...now, params: { ...now.params, ...changes } }));
  dispatchEvent(new Event('hashchange'));
}

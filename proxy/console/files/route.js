// The address holds the whole view, so that a link shows the same: #page[/stream][?parameters].
import { parseKey } from './player/names.js';

export function route() {
  const [, page, stream, query] = location.hash.match(/^#?([^/?]*)\/?([^?]*)\??(.*)$/);
  return { page: page || 'overview', stream: stream && parseKey(stream), params: Object.fromEntries(new URLSearchParams(query)) };
}

// href is the inverse of route. It omits empty parameters.
export function href({ page, stream = '', params = {} }) {
  const query = String(new URLSearchParams(Object.entries(params).filter(([, value]) => value)));
  return `#${page}${stream && `/${stream}`}${query && `?${query}`}`;
}

// withStream is the current view with the panel of a stream, or without a panel for ''.
export const withStream = (stream) => href({ ...route(), stream });

// setParams changes the view without a new entry in the browser's history.
export function setParams(changes) {
  const now = route();
  history.replaceState(null, '', href({ ...now, params: { ...now.params, ...changes } }));
  dispatchEvent(new Event('hashchange'));
}

// The system API of the peer that served this page.

const tokenKey = 'srsx-token'; // until the tab is closed

/** @type {(token: string) => void} */
export const setToken = (token) => sessionStorage.setItem(tokenKey, token);

// Refusal is an error response of the API.
export class Refusal extends Error {
  /**
   * @param {number} status
   * @param {string} text
   */
  constructor(status, text) {
    super(text);
    this.status = status;
  }
}

/** @type {(path: string, options?: {base?: string, method?: string, body?: object, signal?: AbortSignal}) => Promise<Response>} */
async function request(path, { base = '/api/v1/', method = 'GET', body, signal } = {}) {
  /** @type {Record<string, string>} */
  const headers = {};
  const token = sessionStorage.getItem(tokenKey);
  if (token) headers.Authorization = `Bearer ${token}`;
  if (method !== 'GET') headers['Content-Type'] = 'application/json';
  const response = await fetch(base + path, { method, headers, signal, body: body && JSON.stringify(body) });
  if (!response.ok) {
    /** @type {{error?: string}} */
    const said = await response.json().catch(() => ({}));
    throw new Refusal(response.status, said.error ?? `the peer answered ${response.status}`);
  }
  return response;
}

/** @type {<Path extends keyof API.Responses>(path: Path) => Promise<API.Responses[Path]>} */
export async function get(path) {
  return (await (await request(path, { signal: AbortSignal.timeout?.(20000) })).json()).data;
}

/** @type {(path: string, body: object) => Promise<API.Written>} */
export async function put(path, body) { return (await request(path, { method: 'PUT', body })).json(); }

/** @type {<Path extends keyof API.Posted>(path: Path, body: object) => Promise<API.Written & {data: API.Posted[Path]}>} */
export async function post(path, body) { return (await request(path, { method: 'POST', body })).json(); }

/** @type {(path: string) => Promise<API.Written>} */
export async function remove(path) { return (await request(path, { method: 'DELETE' })).json(); }

// offerFor returns the addresses at which a stream plays now.
/** @type {(stream: string) => Promise<Offer>} */
export async function offerFor(stream) {
  return (await request(`addresses.json?${new URLSearchParams({ stream })}`, { base: '/console/', signal: AbortSignal.timeout?.(20000) })).json();
}

// events calls each for the recent events, then live, then each for every new event. It returns or
// throws when the connection ends or is idle for timeout ms. The peer sends a keepalive every 15 s.
// (EventSource cannot send a token.)
/** @type {(each: (event: API.Event) => void, live: () => void, signal: AbortSignal, timeout?: number) => Promise<void>} */
export async function events(each, live, signal, timeout = 40000) {
  const silence = new AbortController();
  signal.addEventListener('abort', () => silence.abort());
  /** @type {number | undefined} */
  let watchdog;
  const heard = () => {
    clearTimeout(watchdog);
    watchdog = setTimeout(() => silence.abort(new Error('no event, and no sign of life')), timeout);
  };
  heard();
  try {
    const response = await request('events?recent', { signal: silence.signal });
    if (!response.body) return;
    let rest = '';
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader(); // Safari cannot iterate a stream
    for (;;) {
      const { value: text, done } = await reader.read();
      if (done) return;
      heard();
      const lines = (rest + text).split('\n');
      rest = lines.pop() ?? '';
      for (const line of lines) {
        if (line.startsWith('data: ')) each(JSON.parse(line.slice(6)));
        else if (line === ': live') live();
      }
    }
  } finally {
    clearTimeout(watchdog);
  }
}

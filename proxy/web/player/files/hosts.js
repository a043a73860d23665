// Chooses the host at which the page plays: an edge from /locate.json, or else the peer that served the page.

// All times are in ms.
const patience = 1000; // with one host, before the next is asked too
const timeout = 4000; // for all hosts together
const avoidFor = 30000; // a host that has failed comes last for so long
const maxKnown = 8; // edges

/** @type {string[]} The edges that answers have named, as scheme://host:port and the latest first. */
let known = [];
/** @type {Map<string, number>} */
const avoidedUntil = new Map();

/** @type {(host: string) => void} */
const avoid = (host) => { avoidedUntil.set(host, performance.now() + avoidFor); };

/** @type {(host: string) => number} */
const penalty = (host) => Math.max(0, (avoidedUntil.get(host) ?? 0) - performance.now());

// ranked keeps the order of hosts, but moves those that have failed to the end.
/** @type {(hosts: string[]) => string[]} */
const ranked = (hosts) => [...new Set(hosts)].sort((a, b) => penalty(a) - penalty(b));

// firstAnswer asks hosts in order, and returns the first answer or null. It goes on to the next host when
// one fails or is late, and still accepts the late answer, as in RFC 8305 section 5.
/** @type {<T>(hosts: string[], wait: number, ask: (host: string, signal: AbortSignal) => Promise<T>) => Promise<T | null>} */
async function firstAnswer(hosts, wait, ask) {
  const requests = new AbortController();
  const timer = setTimeout(() => requests.abort(), timeout);

  /** @type {Promise<unknown>} */
  let turn = Promise.resolve();
  const answers = hosts.map((host) => {
    const answer = turn.then(() => ask(host, requests.signal));
    turn = turn.then(() => new Promise((next) => {
      setTimeout(next, wait);
      answer.catch(next);
    }));
    return answer;
  });

  const none = Promise.allSettled(answers).then(() => null);
  const first = await Promise.race(answers.map((answer) => answer.catch(() => none)));
  clearTimeout(timer);
  requests.abort();
  return first;
}

// ping accepts any status, because an edge may serve other files.
/** @type {(host: string, signal: AbortSignal) => Promise<string>} */
const ping = (host, signal) => fetch(`${host}/icon.svg`, { method: 'HEAD', cache: 'no-store', signal }).then(() => host);

// locate asks the page's peer, or a known edge if that is silent. It returns null without an answer.
/** @type {(stream: string, query: string) => Promise<LocatedEdge[] | null>} */
function locate(stream, query) {
  return firstAnswer(ranked([location.origin, ...known]), patience / 2, async (host, signal) => {
    const response = await fetch(`${host}/locate.json?${new URLSearchParams({ stream, query })}`, { signal });
    /** @type {{edges: LocatedEdge[]}} */
    const { edges } = await response.json();

    // A page with https may not load from http.
    return edges.filter((edge) => edge.locate?.startsWith(location.protocol === 'https:' ? 'https:' : 'http'));
  });
}

/** @type {(edge: LocatedEdge) => string} */
const hostOf = (edge) => new URL(edge.locate).origin;

// hostsFor follows one viewer of a stream. own is its source at the page's peer.
/** @type {(target: {stream: string, query: string}, own: Source) => Hosts} */
export function hostsFor({ stream, query }, own) {
  /** @type {Map<string, string>} The stream's URL by host, the best first. */
  let urls = new Map([[location.origin, own.url]]);
  let current = location.origin;

  /** @type {(edges: LocatedEdge[]) => void} */
  function learn(edges) {
    known = [...new Set([...edges.map(hostOf), ...known])].slice(0, maxKnown);

    urls = new Map();
    for (const edge of edges) {
      const address = edge.addresses.find(({ kind }) => kind.toUpperCase() === own.protocol);
      if (address) urls.set(hostOf(edge), address.url);
    }

    // With -redirect, the peer would send the viewer back to an edge that has failed.
    const stay = edges.length ? `${own.url.includes('?') ? '&' : '?'}srsx_located=1` : '';
    urls.set(location.origin, own.url + stay);
  }

  return {
    async choose() {
      const edges = await locate(stream, query);
      if (edges) learn(edges);

      const hosts = ranked([...urls.keys()]);
      current = (hosts.length > 1 && await firstAnswer(hosts, patience, ping)) || hosts[0];
      return urls.get(current) ?? own.url;
    },

    current: () => current,
    avoid: () => avoid(current),

    // A host has to answer first. If none does, the viewer's own network may be down, and the connection may outlive that.
    // After a lost connection the same host will do, because its name may lead to another peer.
    async shouldLeave(isLost) {
      const others = ranked([...known, location.origin]).filter((host) => host !== current);
      if (!others.length && !isLost) return false;

      const first = await firstAnswer([current, ...others], patience, ping);
      return first !== null && (isLost || first !== current);
    },
  };
}

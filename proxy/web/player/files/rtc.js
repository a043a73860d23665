// The signalling that WHIP (RFC 9725) and WHEP share.

export const lost = 'The connection was lost.';

// connect negotiates a connection at a URL. It calls failed with a sentence, and with the HTTP status and any cause if the peer refused.
/** @type {(connection: RTCPeerConnection, url: string, failed: Failed) => Resource} */
export function connect(connection, url, failed) {
  /** @type {URL | undefined} */
  let resource;
  const closed = () => connection.signalingState === 'closed';
  const release = () => { if (resource) fetch(resource, { method: 'DELETE', keepalive: true }).catch(() => {}); };
  const negotiate = async () => {
    await connection.setLocalDescription();
    const response = await post(url, connection.localDescription?.sdp);
    const created = response.headers.get('Location');
    if (created !== null) resource = new URL(created, url);
    if (closed()) release(); // stopped during the request
    else await connection.setRemoteDescription({ type: 'answer', sdp: await response.text() });
  };
  let failure = 'No media gets through. Open the UDP port of -rtc in the firewall, and set -rtc-candidate behind NAT.';
  connection.addEventListener('connectionstatechange', () => {
    if (connection.connectionState === 'connected') failure = lost;
    if (connection.connectionState === 'failed') failed(failure);
  });
  negotiate().catch((/** @type {Error & {status?: number, cause?: string}} */ error) => { if (!closed()) failed(error.message, error.status, error.cause); });
  return {
    end() {
      connection.close();
      release();
    },
    async wasKicked() {
      const response = resource && await fetch(resource, { signal: AbortSignal.timeout?.(2000) }).catch(() => null);
      return response?.status === 410;
    },
  };
}

/** @type {(url: string, sdp?: string) => Promise<Response>} */
async function post(url, sdp) {
  const response = await fetch(url, { method: 'POST', headers: { 'Content-Type': 'application/sdp' }, body: sdp, signal: AbortSignal.timeout?.(30000) }).catch(() => {
    throw new Error(`${new URL(url).origin} does not answer. Open the port of -api, or let your reverse proxy forward /rtc/ to it.`);
  });
  if (response.ok) return response;
  /** @type {{error?: string, cause?: string}} */
  const { error = response.statusText, cause } = await response.json().catch(() => ({}));
  throw Object.assign(new Error(`The peer answered ${response.status}: ${error}.`), { status: response.status, cause });
}

// watchPath returns a function that takes each new report of a connection, and says whether its path is lost: nothing has
// arrived for a while, not even the answer to a consent check (RFC 7675). A browser needs 15 s to say so itself.
/** @type {() => (stats: RTCStatsReport) => boolean} */
export function watchPath() {
  const quietFor = 1500; // ms
  const answerWithin = 400; // ms, beyond the round trip
  let last = { received: 0, checks: 0, at: 0 };
  let checkedAt = Infinity;

  return (stats) => {
    let selected = '';
    stats.forEach((report) => { selected = report.selectedCandidatePairId ?? selected; });
    const pair = stats.get(selected);
    if (!pair) return false;

    const now = performance.now();
    const received = pair.bytesReceived + pair.responsesReceived;
    if (received !== last.received) {
      last = { received, checks: pair.requestsSent, at: now };
      checkedAt = Infinity;
    }
    if (pair.requestsSent > last.checks) checkedAt = Math.min(checkedAt, now);

    return now - last.at > quietFor && now - checkedAt > answerWithin + 1000 * pair.currentRoundTripTime;
  };
}

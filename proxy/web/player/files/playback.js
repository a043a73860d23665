// Plays a URL in a video element, and reconnects when the stream or its connection ends or stalls.
import { cannotDecode } from './codecs.js';
import { ended, players } from './media.js';

// All times are in seconds.
const hintAfter = 8; // without a first picture
const startTimeout = 30; // longer than a browser needs to find that WebRTC is blocked
const stableAfter = 10; // a connection that has played so long resets the backoff
const maxBackoff = 15;
const tick = 0.25; // between looks at the progress
const probeAfter = 0.5; // without progress, until the player checks that its host answers
const probeEvery = 2;

const quickRetries = 3; // in a row, at other hosts and without a backoff

const stalled = 'The stream has stalled.';
const silent = 'The server does not answer.';

// The same request would be refused again after these statuses.
export const finalStatuses = [400, 401, 403];

// backoff returns the wait in ms. It is partly random, so that a crowd does not return at once.
/** @type {(failures: number) => number} */
export const backoff = (failures) => 1000 * Math.min(2 ** (failures - 1), maxBackoff) * (0.5 + Math.random() / 2);

/** @type {(source: Source) => string} */
const hint = ({ protocol, srs }) => `Check that the stream is live, and that ${srs ? `srs.conf enables ${players[protocol].needs}` : `its origin serves ${protocol}`}.`;

/** @type {(source: Source) => Record<number, string | undefined>} */
const refusals = (source) => ({
  403: 'Not allowed. This stream needs a valid key or a signed address.',
  404: `Not found. ${hint(source)}`,
  410: 'The stream has moved to another kind of origin.',
  500: `The origin refused ${source.protocol}. ${hint(source)}`,
  502: `The origin refused ${source.protocol}, or does not answer. ${hint(source)}`,
  503: 'No origin can serve this stream now.',
});

// play returns a stop function.
/** @type {(video: HTMLVideoElement, source: Source, say: Say, options?: PlayOptions) => () => void} */
export function play(video, source, say, { hosts, onUndecodable } = {}) {
  if (!players[source.protocol].isSupported()) {
    say(`This browser cannot play ${source.protocol}.`, true);
    return () => {};
  }

  /** @type {PlayerMemory} */
  let memory = {};
  let stopped = false;
  let failures = 0; // in a row
  let pausedByUser = false;
  let retryTimer = 0;
  let disconnect = () => {};

  async function connect() {
    video.onplay = null;
    const url = await hosts?.choose() ?? source.url;
    if (stopped) return;

    disconnect();
    video.onpause = () => { pausedByUser = !video.ended && !video.error; };
    video.onplay = () => { pausedByUser = false; };
    pausedByUser = false;
    disconnect = attempt(video, { ...source, url }, memory, { say, failed, giveUp, stable: () => { failures = 0; } }, hosts);
  }

  // failed leaves the connection in place until the retry, so that the last picture stays.
  /** @type {Failed} */
  function failed(text, status = 0) {
    const reason = refusals(source)[status] ?? text;
    if (finalStatuses.includes(status)) {
      say(reason, true);
      return;
    }

    const isSameEverywhere = status === 404 || text === ended || text === stalled;
    if (!isSameEverywhere) hosts?.avoid();
    if (text === silent) memory = {}; // the next host has the same playlist, and the stream has not ended

    failures++;
    say(`${reason} Reconnecting (attempt ${failures}).`, true);
    retryTimer = setTimeout(retry, text === silent && failures <= quickRetries ? 0 : backoff(failures));
  }

  /** @type {(text: string) => void} */
  function giveUp(text) {
    say(text, true);
    retryTimer = setTimeout(() => { // not within the player's own callback
      disconnect();
      disconnect = () => {};
      onUndecodable?.();
    });
  }

  function retry() {
    if (!pausedByUser) {
      connect();
      return;
    }
    say('Paused. Press play in the picture to reconnect.');
    video.onplay = connect;
  }

  say('Connecting');
  connect();
  return () => {
    stopped = true;
    clearTimeout(retryTimer);
    video.onpause = video.onplay = null;
    disconnect();
  };
}

// attempt plays over one connection, and returns a function that closes it. It calls on.failed or
// on.giveUp at most once, and reports nothing after that.
/** @type {(video: HTMLVideoElement, source: Source, memory: PlayerMemory, on: AttemptEvents, hosts?: Hosts) => () => void} */
function attempt(video, source, memory, on, hosts) {
  const { start, stall } = players[source.protocol];
  let over = false;
  let started = false;
  let position = 0;
  let secondsPlayed = 0;
  let secondsStalled = 0;
  let isProbing = false;
  let codecProblem = '';
  const watchdog = setInterval(check, tick * 1000);

  function stopReporting() {
    over = true;
    clearInterval(watchdog);
    video.onplaying = video.onwaiting = video.onended = null;
    video.removeEventListener('error', checkDecoder);
  }

  /** @type {(text: string) => void} */
  const say = (text) => on.say(codecProblem || text, codecProblem !== '');

  /** @type {(text: string) => void} */
  function undecodable(text) {
    if (over) return;
    codecProblem ||= text;
    say(text);
  }

  // checkDecoder notices a browser that has accepted a codec, but has no decoder for this profile.
  function checkDecoder() {
    if (!video.error?.message.includes('DECODER_ERROR_NOT_SUPPORTED')) return;
    undecodable(cannotDecode());
    failed(video.error.message);
  }

  /** @type {Failed} */
  function failed(text, status) {
    if (over) return;
    stopReporting();
    if (codecProblem && !started) on.giveUp(codecProblem); // another connection would bring the same codec
    else on.failed(text, status);
  }

  const whyNoMedia = () => player.doubt?.() || `No media yet. ${hint(source)}`;

  // checkHost tells a host that is gone from one that waits for media, such as during a change of origins.
  async function checkHost() {
    if (!hosts || isProbing) return;

    const before = position;
    isProbing = true;
    const shouldLeave = await hosts.shouldLeave(player.isLost?.() ?? false);
    isProbing = false;

    if (shouldLeave && position === before) failed(silent);
  }

  async function check() {
    const before = position;
    position = await player.progress?.() ?? video.currentTime;
    const browserMayPause = document.hidden && video.muted;
    if (over || video.paused || browserMayPause) return;
    if (started && position !== before) {
      secondsStalled = 0;
      secondsPlayed += tick;
      if (secondsPlayed === stableAfter) on.stable();
      return;
    }

    secondsStalled += tick;
    if (secondsStalled % probeEvery === probeAfter || player.isLost?.()) checkHost();

    if (started) {
      if (secondsStalled >= stall) failed(stalled);
    } else if (secondsStalled >= startTimeout) {
      failed(whyNoMedia());
    } else if (secondsStalled === hintAfter) {
      say(whyNoMedia());
    }
  }

  video.onplaying = () => {
    started = true;
    secondsStalled = 0;
    video.onwaiting = () => say('Waiting for media');
    say(player.doubt?.() || 'Playing');
  };
  video.onended = () => failed(ended);
  video.addEventListener('error', checkDecoder);
  const player = start(video, source.url, { failed, undecodable }, memory);
  video.play().catch(() => {}); // a browser may want a click first
  return () => {
    stopReporting();
    player.stop();
  };
}

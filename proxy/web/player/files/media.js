// Plays a URL in a video element.
import { connect } from './rtc.js';

const ended = 'The stream has ended.';

/** @type {Player} */
function playFLV(video, url, failed) {
  if (!mpegts.isSupported()) {
    failed('This browser cannot play FLV. Choose HLS.');
    return () => {};
  }
  const player = mpegts.createPlayer({ type: 'flv', isLive: true, url }, { liveBufferLatencyChasing: true });
  player.on(mpegts.Events.ERROR, (kind, detail, info) => (
    failed(detail === mpegts.ErrorDetails.NETWORK_UNRECOVERABLE_EARLY_EOF ? ended : `${kind}: ${detail}.`, info?.code)));
  player.attachMediaElement(video);
  player.load();
  return () => player.destroy();
}

/** @type {Player} */
function playHLS(video, url, failed) {
  if (!Hls.isSupported()) {
    video.src = url;
    return () => { video.removeAttribute('src'); video.load(); };
  }
  const hls = new Hls({ enableWorker: false }); // a blob worker would need a weaker Content-Security-Policy
  hls.on(Hls.Events.ERROR, (_, e) => { if (e.fatal) failed(`${e.type}: ${e.details}.`, e.response?.code); });
  hls.loadSource(url);
  hls.attachMedia(video);
  return () => hls.destroy();
}

/** @type {Player} */
function playWHEP(video, url, failed) {
  const connection = new RTCPeerConnection();
  video.srcObject = new MediaStream(['video', 'audio'].map((kind) => connection.addTransceiver(kind, { direction: 'recvonly' }).receiver.track));
  const end = connect(connection, url, failed);
  return () => {
    end();
    video.srcObject = null;
  };
}

// players has, for each protocol, its player and the settings that srs.conf needs for it.
/** @type {Record<string, {start: Player, needs: string}>} */
export const players = {
  FLV: { start: playFLV, needs: 'http_remux (and rtc_to_rtmp for a WebRTC publisher)' },
  HLS: { start: playHLS, needs: 'hls (and rtc_to_rtmp for a WebRTC publisher)' },
  WHEP: { start: playWHEP, needs: 'rtc (and rtmp_to_rtc for an RTMP publisher)' },
};

const startTimeout = 8000; // ms without a picture before a hint appears

// play returns a stop function.
/** @type {(video: HTMLVideoElement, protocol: string, url: string, say: Say) => () => void} */
export function play(video, protocol, url, say) {
  const { start, needs } = players[protocol];
  const hint = `Check that the stream is live, and that srs.conf enables ${needs}.`;
  /** @type {Record<number, string | undefined>} */
  const refusals = {
    403: 'Not allowed. This stream needs a valid key or a signed address.',
    404: `Not found. ${hint}`,
    502: `The origin is unreachable or does not serve ${protocol}.`,
    503: 'No origin can serve this stream now.',
  };
  const timer = setTimeout(() => say(`No media yet. ${hint}`), startTimeout);
  /** @type {Say} */
  const settle = (text, failed) => {
    clearTimeout(timer);
    video.onwaiting = failed ? null : () => say('Waiting for media');
    say(text, failed);
  };
  video.onplaying = () => settle('Playing');
  video.onended = () => settle(ended);
  say('Connecting');
  const stop = start(video, url, (text, status = 0) => settle(refusals[status] ?? text, true));
  video.play().catch(() => {}); // a browser may want a click first
  return () => {
    clearTimeout(timer);
    video.onplaying = video.onwaiting = video.onended = null;
    stop();
  };
}

// One connection of a video element to a URL, for each protocol.
import { connect } from './rtc.js';

export const ended = 'The stream has ended.';
export const unsupported = 'This browser cannot play FLV. Choose HLS.';

/** @type {Player} */
function playFLV(video, url, failed) {
  if (!mpegts.isSupported()) {
    failed(unsupported);
    return { stop() {} };
  }
  const player = mpegts.createPlayer({ type: 'flv', isLive: true, url }, { liveBufferLatencyChasing: true });
  player.on(mpegts.Events.ERROR, (kind, detail, info) => (
    failed(detail === mpegts.ErrorDetails.NETWORK_UNRECOVERABLE_EARLY_EOF ? ended : `${kind}: ${detail}.`, info?.code)));
  player.on(mpegts.Events.LOADING_COMPLETE, () => failed(ended));
  player.attachMediaElement(video);
  player.load();
  return { stop: () => player.destroy() };
}

/** @type {Player} */
function playHLS(video, url, failed, memory) {
  if (!Hls.isSupported()) {
    video.onerror = () => failed('The browser cannot play this stream.');
    video.src = url;
    return {
      stop() {
        video.onerror = null;
        video.removeAttribute('src');
        video.load();
      },
    };
  }
  const hls = new Hls({ enableWorker: false }); // a blob worker would need a weaker Content-Security-Policy
  hls.on(Hls.Events.ERROR, (_, e) => { if (e.fatal) failed(`${e.type}: ${e.details}.`, e.response?.code); });
  // An origin keeps the last playlist of a stream that has ended. A reconnect must not play it again.
  const played = memory.playlist;
  hls.on(Hls.Events.LEVEL_LOADED, (_, { details }) => {
    memory.playlist = `${details.endSN} ${details.totalduration}`;
    if (memory.playlist !== played) return;
    hls.stopLoad();
    failed(ended);
  });
  hls.loadSource(url);
  hls.attachMedia(video);
  return { stop: () => hls.destroy() };
}

/** @type {Player} */
function playWHEP(video, url, failed) {
  const connection = new RTCPeerConnection();
  video.srcObject = new MediaStream(['video', 'audio'].map((kind) => connection.addTransceiver(kind, { direction: 'recvonly' }).receiver.track));
  const end = connect(connection, url, failed);
  return {
    stop() {
      end();
      video.srcObject = null;
    },
    // The clock of a MediaStream runs on without media.
    async progress() {
      let bytes = 0;
      (await connection.getStats()).forEach((report) => {
        if (report.type === 'inbound-rtp') bytes += report.bytesReceived;
      });
      return bytes;
    },
  };
}

// players has, for each protocol, its player and the settings that srs.conf needs for it. After stall
// seconds without progress, a connection counts as lost. For FLV and HLS that is longer than a change
// of origins takes, because the peer keeps their viewers through one.
/** @type {Record<string, {start: Player, stall: number, needs: string}>} */
export const players = {
  FLV: { start: playFLV, stall: 15, needs: 'http_remux (and rtc_to_rtmp for a WebRTC publisher)' },
  HLS: { start: playHLS, stall: 30, needs: 'hls (and rtc_to_rtmp for a WebRTC publisher)' },
  WHEP: { start: playWHEP, stall: 8, needs: 'rtc (and rtmp_to_rtc for an RTMP publisher)' },
};

// One connection of a video element to a URL, for each protocol.
import { cannotDecode, soundOnly } from './codecs.js';
import { skipHoles } from './holes.js';
import { connect, watchPath } from './rtc.js';

export const ended = 'The stream has ended.';

/** @type {Player} */
function playFLV(video, url, { failed, undecodable }) {
  const player = mpegts.createPlayer({ type: 'flv', isLive: true, url }, { liveBufferLatencyChasing: true });
  player.on(mpegts.Events.ERROR, (kind, detail, info) => {
    const { MEDIA_CODEC_UNSUPPORTED, MEDIA_MSE_ERROR, NETWORK_UNRECOVERABLE_EARLY_EOF } = mpegts.ErrorDetails;
    const refusedByBrowser = detail === MEDIA_MSE_ERROR && info?.code === DOMException.NOT_SUPPORTED_ERR;
    if (refusedByBrowser || detail === MEDIA_CODEC_UNSUPPORTED) undecodable(cannotDecode(info?.msg));
    failed(detail === NETWORK_UNRECOVERABLE_EARLY_EOF ? ended : `${kind}: ${detail}.`, info?.code);
  });
  player.on(mpegts.Events.LOADING_COMPLETE, () => failed(ended));
  player.attachMediaElement(video);
  player.load();

  const stopSkipping = skipHoles(video);
  return {
    stop() {
      stopSkipping();
      player.destroy();
    },
  };
}

// playNatively leaves HLS to a browser without Media Source Extensions. That gives the same error for a
// missing stream as for a codec, so a request of our own tells them apart.
/** @type {Player} */
function playNatively(video, url, { failed, undecodable }) {
  video.onerror = async () => {
    const blamesMedia = video.error?.code === MediaError.MEDIA_ERR_SRC_NOT_SUPPORTED;
    const response = await fetch(url).catch(() => null);
    if (blamesMedia && response?.ok) undecodable(cannotDecode());
    failed('The browser cannot play this stream.', response?.status);
  };
  video.src = url;
  return {
    stop() {
      video.onerror = null;
      video.removeAttribute('src');
      video.load();
    },
    doubt: () => (video.readyState >= video.HAVE_CURRENT_DATA && video.videoWidth === 0 ? soundOnly : ''),
  };
}

const hlsCodecErrors = ['bufferAddCodecError', 'bufferIncompatibleCodecsError', 'manifestIncompatibleCodecsError'];

/** @type {Player} */
function playHLS(video, url, report, memory) {
  if (!Hls.isSupported()) return playNatively(video, url, report, memory);
  const { failed, undecodable } = report;
  const hls = new Hls({ enableWorker: false }); // a blob worker would need a weaker Content-Security-Policy
  hls.on(Hls.Events.ERROR, (_, e) => {
    const refusedByDemuxer = e.details === 'fragParsingError' && e.reason?.startsWith('Unsupported');
    if (hlsCodecErrors.includes(e.details) || refusedByDemuxer) undecodable(cannotDecode(e.mimeType ?? e.reason));
    if (e.fatal) failed(`${e.type}: ${e.details}.`, e.response?.code);
  });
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
function playWHEP(video, url, { failed, undecodable }) {
  const connection = new RTCPeerConnection();
  video.srcObject = new MediaStream(['video', 'audio'].map((kind) => connection.addTransceiver(kind, { direction: 'recvonly' }).receiver.track));
  const { end } = connect(connection, url, (text, status, cause) => {
    if (status === 406 || cause === 'codec') undecodable(cannotDecode()); // as an edge and MediaMTX refuse the offer
    failed(text, status);
  });
  let received = 0; // bytes
  let isLost = false;
  const checkPath = watchPath();
  return {
    stop() {
      end();
      video.srcObject = null;
    },
    // The clock of a MediaStream runs on without media.
    async progress() {
      const stats = await connection.getStats();
      isLost = checkPath(stats);

      let bytes = 0;
      stats.forEach((report) => {
        if (report.type === 'inbound-rtp') bytes += report.bytesReceived;
      });
      received = bytes;
      return bytes;
    },
    isLost: () => isLost,
    // SRS answers with H.264 whatever the stream has, and then sends only the sound.
    doubt: () => (received > 0 && video.videoWidth === 0 ? soundOnly : ''),
  };
}

const hasFLV = () => mpegts.isSupported();
const hasHLS = () => Hls.isSupported() || document.createElement('video').canPlayType('application/vnd.apple.mpegurl') !== '';
const hasWHEP = () => typeof RTCPeerConnection === 'function';

// players has, for each protocol, its player and the settings that srs.conf needs for it. After stall
// seconds without progress, a connection counts as lost. For FLV and HLS that is longer than a change
// of origins takes, because the peer keeps their viewers through one.
/** @type {Record<string, {start: Player, isSupported: () => boolean, stall: number, needs: string}>} */
export const players = {
  FLV: { start: playFLV, isSupported: hasFLV, stall: 15, needs: 'http_remux (and rtc_to_rtmp for a WebRTC publisher)' },
  HLS: { start: playHLS, isSupported: hasHLS, stall: 30, needs: 'hls (and rtc_to_rtmp for a WebRTC publisher)' },
  WHEP: { start: playWHEP, isSupported: hasWHEP, stall: 8, needs: 'rtc (and rtmp_to_rtc for an RTMP publisher)' },
};

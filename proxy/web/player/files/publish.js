// Publishes the camera or the screen by WHIP, and reconnects when a live connection is lost.
import { addressList, urlsOf } from './addresses.js';
import { $, copyable, h, show } from './dom.js';
import { forWHIP, pathOf, title } from './names.js';
import { offerFor, peer, sureURLs, targetOf } from './peer.js';
import { backoff, finalStatuses } from './playback.js';
import { connect, lost } from './rtc.js';
import { heartbeatSteps } from './setup.js';

const form = $('publish');
const maxFailures = 25; // about four minutes, so that a forgotten page does not go live much later
/** @type {Publication | null} */
let session = null; // set while publishing
let failure = '';

const rtcBlock = `http_api { enabled on; }
rtc_server { enabled on; }
vhost __defaultVhost__ {
    rtc { enabled on; rtc_to_rtmp on; }
}`;

/** @type {(text: string) => HTMLElement} */
const code = (text) => h('code', null, text);

/** @type {(ports: Ports) => Child} */
const insecurePage = (ports) => [
  h('p', null, 'Browsers allow the camera and the screen only on https and on localhost. Do one of these:'),
  h('ul', null,
    h('li', null, 'On the peer’s own machine, open ', code(`http://localhost:${ports.http}/`)),
    h('li', null, 'Start srsx with ', code('-acme'), ', or with ', code('-cert'), ' and ', code('-cert-key'), ', and open ', code(`https://${location.host}/`)),
    h('li', null, 'For a test in Chrome, add ', code(location.origin), ' to ', code('chrome://flags/#unsafely-treat-insecure-origin-as-secure'))),
];

const noWebRTC = () => [
  h('p', null, peer.dev ? 'The built-in origin of -dev takes RTMP only. ' : 'No origin serves WebRTC. ',
    'A browser needs an SRS origin with this in ', code('srs.conf'), ':'),
  copyable('the WebRTC settings', rtcBlock, 'pre'),
  peer.dev && peer.heartbeat && heartbeatSteps(peer.heartbeat),
];

// obstacles explains what prevents publishing, before the browser asks for the camera.
/** @type {() => Child[]} */
function obstacles() {
  if (!peer.ports) return [h('p', null, 'The peer does not answer at ', code('/player.json'), '.')];
  return [
    !isSecureContext && insecurePage(peer.ports),
    !peer.bases.rtc && h('p', null, 'WebRTC is off at this peer. It needs ', code('-api'), ' and ', code('-rtc'), '.'),
    !peer.protocols.includes('rtc') && noWebRTC(),
  ].filter(Boolean);
}

/** @type {Record<string, string | undefined>} */
const captureErrors = {
  NotAllowedError: 'The browser was not allowed to capture. Allow it with the icon in the address bar, and try again.',
  NotFoundError: 'No camera was found. Connect one, or share the screen.',
  NotReadableError: 'The device cannot be opened. Close other programs that use it.',
};

/** @type {(source?: string) => Promise<MediaStream>} */
function capture(source) {
  const devices = navigator.mediaDevices;
  if (source === 'screen') return devices.getDisplayMedia({ video: true, audio: true });
  const video = { width: 1280, height: 720 };
  return devices.getUserMedia({ video, audio: true }).catch(() => devices.getUserMedia({ video })); // without a microphone
}

// send offers H.264 first, because SRS converts it to RTMP and HLS.
/** @type {(connection: RTCPeerConnection, track: MediaStreamTrack, media: MediaStream) => void} */
function send(connection, track, media) {
  const transceiver = connection.addTransceiver(track, { direction: 'sendonly', streams: [media] });
  /** @type {(codec: RTCRtpCodec) => number} */
  const rank = (codec) => (codec.mimeType === 'video/H264' ? 0 : 1);
  transceiver.setCodecPreferences?.(RTCRtpReceiver.getCapabilities(track.kind)?.codecs.sort((a, b) => rank(a) - rank(b)) ?? []);
  track.onended = () => stop(); // the browser's "Stop sharing", or an unplugged camera
}

/** @type {(status?: number) => string} */
function advice(status) {
  if (!status || status === 503) return '';
  if (status === 401 || status === 403) return ' Enter a valid key.';
  if (!RTCRtpSender.getCapabilities('video')?.codecs.some((codec) => codec.mimeType === 'video/H264')) return ' This browser cannot send H.264, which SRS needs.';
  return ' The name may be in use, or rtc may be off in the origin’s vhost.';
}

/** @type {(source?: string) => Promise<void>} */
async function start(source) {
  const { stream: typed, query } = targetOf(form), stream = forWHIP(typed);
  const media = await capture(source);
  const [toPublish, toPlay] = await Promise.all([offerFor(stream, query, true), offerFor(stream, '')]).catch((/** @type {Error} */ error) => {
    media.getTracks().forEach((track) => track.stop());
    throw error;
  });

  stop(); // a second click may have started a session during the prompt
  session = { stream, urls: sureURLs(toPlay), whip: urlsOf(toPublish.addresses, peer.bases).WHIP, media, isLive: false, failures: 0 };
  attempt(session);
  $('preview').srcObject = media;
  drawPublisher();
}

// attempt publishes over one connection.
/** @type {(own: Publication) => void} */
function attempt(own) {
  const connection = new RTCPeerConnection();
  for (const track of own.media.getTracks()) send(connection, track, own.media);

  /** @type {Failed} */
  function failed(text, status) {
    if (connection.signalingState === 'closed') return;
    connection.close(); // without DELETE, which would end the stream for its viewers
    reconnect(own, text, status);
  }

  connection.addEventListener('connectionstatechange', () => {
    if (connection.connectionState === 'disconnected') failed(lost); // 'failed' comes 10 s later
    if (connection.connectionState !== 'connected') return;

    const dtls = connection.getSenders()[0].transport;
    dtls?.addEventListener('statechange', () => { if (dtls.state === 'closed') failed(lost); });
    Object.assign(own, { lastLive: own.resource, isLive: true, failures: 0 });
    drawPublisher();
  });
  own.resource = connect(connection, own.whip, failed);
}

// reconnect follows a failed attempt. A stream that was never live has a fault that the user must mend.
/** @type {(own: Publication, text: string, status?: number) => Promise<void>} */
async function reconnect(own, text, status = 0) {
  if (!own.lastLive || finalStatuses.includes(status) || own.failures === maxFailures) {
    stop(text + advice(status));
    return;
  }

  if (own.resource !== own.lastLive) { // the origin may still hold the name for either of them
    own.resource?.end();
    own.lastLive.end();
  }
  Object.assign(own, { isLive: false, failures: own.failures + 1, reason: text });
  drawPublisher();

  await new Promise((resolve) => { setTimeout(resolve, backoff(own.failures)); });
  const wasKicked = await own.lastLive.wasKicked();
  if (session !== own) return;

  if (wasKicked) stop('An operator has ended this stream.');
  else attempt(own);
}

function stop(reason = '') {
  session?.resource?.end();
  if (session?.lastLive !== session?.resource) session?.lastLive?.end();
  session?.media.getTracks().forEach((track) => track.stop());
  session = $('preview').srcObject = null;
  failure = reason;
  drawPublisher();
}

// published lists the addresses for viewers. They never contain the publisher's key.
/** @type {(stream: string, urls: Addresses) => Child} */
function published(stream, urls) {
  const page = `${location.origin}/?${new URLSearchParams({ stream: pathOf(stream), via: 'whep' })}`.replaceAll('%2F', '/');
  return [
    addressList({ Page: page, ...urls }),
    h('small', null, 'With SRS, FLV, HLS and RTMP need ', code('rtc_to_rtmp on'), ' at the origin.'),
  ];
}

export function drawPublisher() {
  const blocked = session ? [] : obstacles();
  const live = session?.isLive;
  const waiting = session?.failures ? `${session.reason} Reconnecting (attempt ${session.failures}).` : 'Connecting';
  form.hidden = blocked.length > 0 || !!session;
  $('open-publisher').hidden = !!peer.no_camera || !$('publisher').hidden;
  $('sending').hidden = !session;
  show($('obstacles'), blocked);
  show($('publish-error'), failure || null);
  show($('publish-status'), session && h('span', { class: `state ${live ? 'good' : 'warn'}` }, live ? `Live as ${title(session.stream)}` : waiting));
  show($('published'), session && live && published(session.stream, session.urls));
}

$('screen').hidden = !navigator.mediaDevices?.getDisplayMedia; // phones have none
$('open-publisher').onclick = () => {
  $('open-publisher').hidden = true;
  $('publisher').hidden = false;
  form.elements.stream.focus();
};
form.onsubmit = (/** @type {SubmitEvent} */ event) => {
  event.preventDefault();
  start(event.submitter?.id).catch((/** @type {Error} */ error) => stop(captureErrors[error.name] ?? error.message));
};
$('stop').onclick = () => stop();
addEventListener('pagehide', () => stop()); // frees the name at once

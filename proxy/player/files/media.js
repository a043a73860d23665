// Players for a URL in a video element. Each returns a stop function, and calls failed on a fatal
// error.

export function playFLV(video, url, failed) {
  const player = mpegts.createPlayer({ type: 'flv', isLive: true, url }, { liveBufferLatencyChasing: true });
  player.on(mpegts.Events.ERROR, (kind, detail) => failed(`${kind}: ${detail}`));
  player.attachMediaElement(video);
  player.load();
  return () => player.destroy();
}

export function playHLS(video, url, failed) {
  if (!Hls.isSupported()) {
    video.src = url;
    return () => video.removeAttribute('src');
  }
  const hls = new Hls({ enableWorker: false }); // a blob worker would need a weaker Content-Security-Policy
  hls.on(Hls.Events.ERROR, (_, e) => { if (e.fatal) failed(`${e.type}: ${e.details}`); });
  hls.loadSource(url);
  hls.attachMedia(video);
  return () => hls.destroy();
}

export function playWHEP(video, url, failed) {
  const connection = new RTCPeerConnection();
  let resource;
  connection.addTransceiver('video', { direction: 'recvonly' });
  connection.addTransceiver('audio', { direction: 'recvonly' });
  const media = new MediaStream();
  connection.ontrack = ({ track }) => media.addTrack(track);
  connection.onconnectionstatechange = () => { if (connection.connectionState === 'failed') failed('connection lost'); };
  video.srcObject = media;
  const end = () => { if (resource) fetch(resource, { method: 'DELETE' }).catch(() => {}); };
  const connect = async () => {
    await connection.setLocalDescription(await connection.createOffer());
    const answer = await fetch(url, { method: 'POST', headers: { 'Content-Type': 'application/sdp' }, body: connection.localDescription.sdp });
    if (!answer.ok) throw new Error(`the peer answered ${answer.status}: ${await answer.text()}`);
    resource = new URL(answer.headers.get('Location'), url);
    if (connection.signalingState === 'closed') end(); // stopped during the request
    else await connection.setRemoteDescription({ type: 'answer', sdp: await answer.text() });
  };
  connect().catch((error) => { if (connection.signalingState !== 'closed') failed(error.message); });
  return () => {
    connection.close();
    end();
    video.srcObject = null;
  };
}

// Jumps over holes in what a video element has buffered. mpegts.js leaves one at a new video header,
// as when a channel switches its input. Chromium shows no more pictures after a hole, until a seek.

const lookEvery = 100; // ms
const nearHole = 0.1; // s; a browser stops a little before the end of its media
const inside = 0.01; // s; a browser may round the start of a range down, into the hole

// skipHoles returns a stop function.
/** @type {(video: HTMLVideoElement) => () => void} */
export function skipHoles(video) {
  let skipped = 0; // s; the end of the last hole that was jumped over

  function look() {
    const { buffered, currentTime } = video;
    if (video.paused) return;

    for (let i = 1; i < buffered.length; i++) {
      const isDue = buffered.start(i) > skipped && currentTime >= buffered.end(i - 1) - nearHole;
      const target = Math.max(currentTime, buffered.start(i) + inside); // the sound may have run on

      // mpegts.js would drop all its media at a seek beyond it.
      if (isDue && target < buffered.end(i)) {
        skipped = buffered.start(i);
        video.currentTime = target;
        return;
      }
    }
  }

  const timer = setInterval(look, lookEvery);
  return () => clearInterval(timer);
}

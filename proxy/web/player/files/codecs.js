// What the player says when the browser cannot decode a stream.

// names has the usual name of each codec, by a pattern for its ID (RFC 6381) or its RTP name.
/** @type {[pattern: RegExp, name: string][]} */
const names = [
  [/\b(hvc1|hev1|h265)\b/i, 'H.265 (HEVC)'], [/\b(av01|av1)\b/i, 'AV1'], [/\b(vp09|vp9)\b/i, 'VP9'], [/\bvp8\b/i, 'VP8'],
  [/\b(avc1|avc3|h264)\b/i, 'H.264'], [/\bec-3\b/i, 'E-AC-3'], [/\bac-3\b/i, 'AC-3'], [/\bopus\b/i, 'Opus'], [/\bflac\b/i, 'FLAC'],
  [/\bmp4a\.40\b/i, 'AAC'], [/\b(mp3|audio\/mpeg)\b/i, 'MP3'],
];

// cannotDecode returns the sentence for the first codec that a text mentions, such as an error or a MIME type.
/** @type {(text?: string) => string} */
export function cannotDecode(text = '') {
  const name = names.find(([pattern]) => pattern.test(text))?.[1];
  const usual = name === 'H.264' || name === 'AAC';
  return `This browser cannot decode a codec of this stream${name ? `: ${name}` : ''}. `
    + (usual ? 'Try another browser, or another profile at the encoder.' : 'Try another browser or protocol, or send H.264 and AAC.');
}

// soundOnly is for a player that does not learn why it has no picture.
export const soundOnly = 'There is sound, but no picture. If the stream has one, this browser may be unable to decode its codec, such as H.265 (HEVC).';

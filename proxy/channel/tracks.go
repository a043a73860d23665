package channel

import (
	"bytes"
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"srsx/proxy/media/codec"
	"srsx/proxy/media/splice"
	"srsx/proxy/media/tag"
)

// paceFrames is the number of frames that show how long a track usually rests.
const paceFrames = 10

// track is what a feed has brought of one track.
type track struct {
	details  codec.Format
	config   []byte // see format.SoundConfig
	header   uint32 // checksum
	hasEnded bool   // the encoder no longer has it

	frames int           // up to paceFrames
	stamp  uint32        // of the last frame
	last   time.Duration // its position in the feed

	rest       time.Duration // since that frame
	usualRest  time.Duration // the longest of this period and the one before
	recentRest time.Duration // the longest of this period
	periodEnd  time.Duration // position
}

// read takes a header or a frame.
func (t *track) read(p *tag.Part) {
	const mp3Header = 4 // bytes

	if p.Codec != t.details.Codec {
		t.config = nil
		t.header = 0
	}
	p.Update(&t.details)
	t.hasEnded = false

	if p.Kind == tag.Header {
		t.config = p.Data[:min(len(p.Data), codec.MaxHeader)]
		t.header = checksumOf(p.Data)
	} else if p.Codec == codec.MP3 && len(p.Data) > mp3Header {
		t.config = p.Data[:mp3Header]
	}
}

// count notes a frame, and learns how long the track rests between its frames.
func (t *track) count(timestamp uint32, position time.Duration) {
	wasOutage := t.frames == paceFrames && t.rest > max(longestRest, t.timeout())
	if t.frames > 0 && !wasOutage {
		t.recentRest = max(t.recentRest, t.rest)
		t.usualRest = max(t.usualRest, t.rest)
	}
	if position >= t.periodEnd {
		t.usualRest = t.recentRest
		t.recentRest = 0
		t.periodEnd = position + memory
	}

	t.frames = min(t.frames+1, paceFrames)
	t.stamp = timestamp
	t.last = position
	t.rest = 0
}

func (t *track) timeout() time.Duration {
	timeout := trackTimeout + t.usualRest*3/2
	if t.frames < paceFrames {
		return timeout + longestRest
	}
	return timeout
}

// stepsBack reports whether a frame is further before the last one than jitter explains.
func (t *track) stepsBack(timestamp uint32) bool {
	return t.frames > 0 && millis(timestamp-t.stamp) < -maxJitter
}

// exists reports whether a header or a frame has come.
func (t *track) exists() bool { return t.frames > 0 || (t.header != 0 && !t.hasEnded) }

// formatAs returns the format for the type of the track's messages.
func (t *track) formatAs(messageType uint8) trackFormat {
	if !t.exists() {
		return trackFormat{}
	}

	f := trackFormat{Codec: cmp.Or(t.details.Codec, "an unknown codec"), Header: t.header}
	if messageType == splice.Video {
		return f
	}

	f.Profile = t.details.Profile
	f.SampleRate = int(t.details.SampleRate)
	f.Channels = int(t.details.Channels)
	if f.Channels > 0 && f.Codec != codec.FLAC { // these fields then say all that a decoder needs
		f.Header = 0
	}
	return f
}

// tracks is all tracks of a feed.
type tracks struct {
	video, audio track
	further      []furtherTrack // ordered by type and ID

	announcesPicture bool // in its metadata
}

// furtherTrack is a second picture or sound of enhanced RTMP.
type furtherTrack struct {
	track

	messageType, id uint8
}

// first returns the first track of a type, and the first of the other type.
func (t *tracks) first(messageType uint8) (own, other *track) {
	if messageType == splice.Video {
		return &t.video, &t.audio
	}
	return &t.audio, &t.video
}

// add takes an audio or video message at its position in the feed.
func (t *tracks) add(m splice.Message, position time.Duration) {
	own, other := t.first(m.Type)
	for p := range tag.Parts(m.Type, m.Data) {
		if p.Kind == tag.Other {
			continue
		}
		if p.Track > 0 {
			t.addFurther(&p, position)
			continue
		}

		own.read(&p)
		if p.IsFrame() {
			if own.frames > 0 { // a jump of the encoder's clock is no rest
				other.rest += min(max(millis(m.Timestamp-own.stamp), 0), trackWait)
			}
			own.count(m.Timestamp, position)
		}
	}

	t.further = slices.DeleteFunc(t.further, func(f furtherTrack) bool { return position-f.last > longestRest })
}

// announceSound takes the body of a message, or nil. The channel then starts with silence in that format, so sound
// that comes late needs no new publication.
func (t *tracks) announceSound(body []byte) {
	if body == nil {
		return
	}

	p := tag.First(tag.Audio, body)
	t.audio.read(&p)
	t.audio.header = checksumOf(body)
}

func (t *tracks) addFurther(p *tag.Part, position time.Duration) {
	wanted := furtherTrack{messageType: p.Type, id: p.Track}
	i, found := slices.BinarySearchFunc(t.further, wanted, func(a, b furtherTrack) int {
		return cmp.Or(cmp.Compare(a.messageType, b.messageType), cmp.Compare(a.id, b.id))
	})
	if !found {
		t.further = slices.Insert(t.further, i, wanted)
	}

	t.further[i].read(p)
	t.further[i].count(0, position)
}

// readMetadata looks for a videocodecid other than the number 0.
func (t *tracks) readMetadata(data []byte) {
	var zero [1 + 8]byte // in AMF0

	_, value, found := bytes.Cut(data, []byte("videocodecid"))
	t.announcesPicture = found && !bytes.HasPrefix(value, zero[:])
}

// hasPicture reports whether pictures come, or may still come. nginx-rtmp sends a new player the sound
// at once, and the video header only with the next key frame.
func (t *tracks) hasPicture() bool {
	isExpected := t.video.exists() || (t.announcesPicture && !t.video.hasEnded)
	return isExpected && t.video.rest <= t.video.timeout()
}

// hasSound reports whether frames of sound come. Some cameras announce sound and never send any.
func (t *tracks) hasSound() bool { return t.audio.frames > 0 && t.audio.rest <= trackTimeout }

// format includes the tracks that have stopped.
func (t *tracks) format() format {
	f := format{Video: t.video.formatAs(splice.Video), Audio: t.audio.formatAs(splice.Audio), SoundConfig: t.audio.config, hasSound: t.hasSound()}
	for _, further := range t.further {
		f.Further = joinWords(", ", f.Further, fmt.Sprintf("%s as track %d", further.formatAs(further.messageType), int(further.id)+1))
	}
	return f
}

// checksumOf is never 0.
func checksumOf(data []byte) uint32 { return max(crc32.ChecksumIEEE(data), 1) }

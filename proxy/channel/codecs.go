package channel

import (
	"cmp"
	"fmt"
	"time"

	"srsx/proxy/media/describe"
	"srsx/proxy/media/splice"
)

// codecs names the codec of each kind of track, or has "" for a track that is missing.
type codecs struct {
	Video string `json:"video,omitempty"`
	Audio string `json:"audio,omitempty"`
}

func (c codecs) String() string {
	if c.Video != "" && c.Audio != "" {
		return c.Video + " and " + c.Audio
	}
	return c.Video + c.Audio
}

// conflict says why a channel with c cannot go on with an input, or returns "". Players cannot
// change their decoder, but they do without a track.
func (c codecs) conflict(input codecs) string {
	differ := func(a, b string) bool { return a != "" && b != "" && a != b }
	switch {
	case differ(c.Video, input.Video):
		return fmt.Sprintf("its video is %s, but the channel's is %s", input.Video, c.Video)
	case differ(c.Audio, input.Audio):
		return fmt.Sprintf("its sound is %s, but the channel's is %s", input.Audio, c.Audio)
	default:
		return ""
	}
}

// with adds the tracks that only other has.
func (c codecs) with(other codecs) codecs {
	return codecs{Video: cmp.Or(c.Video, other.Video), Audio: cmp.Or(c.Audio, other.Audio)}
}

// codecOf names the codec of an audio or video message.
func codecOf(m splice.Message) string {
	var reader describe.Reader
	reader.FLV(m)
	for _, t := range reader.Media().Tracks {
		if t.Codec != "" {
			return t.Codec
		}
	}
	return ""
}

// track is what a feed has brought of its video or its sound. Frames decide: some cameras announce
// sound and never send any.
type track struct {
	codec   string        // of the last frame; empty before the first
	id      uint8         // see splice.CodecOf
	changed bool          // a header has come since that frame
	last    time.Duration // position of that frame
	stamp   uint32        // its timestamp
}

func (t *track) add(m splice.Message, position time.Duration) {
	id := splice.CodecOf(m)
	if t.codec == "" || t.changed || id != t.id {
		t.codec = cmp.Or(codecOf(m), t.codec, "an unknown codec")
	}
	t.id = id
	t.changed = false
	t.last = position
	t.stamp = m.Timestamp
}

// stepsBack reports whether a frame is further before the last one than jitter explains.
func (t *track) stepsBack(m splice.Message) bool {
	const maxJitter = 100 * time.Millisecond
	return t.codec != "" && millis(m.Timestamp-t.stamp) < -maxJitter
}

// codecAt returns the codec, or "" if the track has had no frame for a timeout.
func (t *track) codecAt(position, timeout time.Duration) string {
	if position-t.last > timeout {
		return ""
	}
	return t.codec
}

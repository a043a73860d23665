package channel

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"srsx/proxy/media/codec"
)

// format is what must not change within one publication. SRS crashes if the number of channels changes.
// Other receivers keep the first sample rate, or stand still when a track starts or ends.
//
// Peers exchange it as JSON in a [mark].
type format struct {
	Video   trackFormat `json:"video,omitzero"`
	Audio   trackFormat `json:"audio,omitzero"`
	Further string      `json:"further,omitempty"` // describes the other tracks of enhanced RTMP

	// SoundConfig is the codec's header, or the start of an MP3 frame. It serves only to make silence.
	SoundConfig []byte `json:"sound_config,omitempty"`

	hasSound bool // of an input: frames of sound arrive
}

// trackFormat is zero for a track that is missing. The size of pictures is no part of it, because
// players follow a new video header.
type trackFormat struct {
	Codec      string `json:"codec"`
	Profile    uint8  `json:"profile,omitempty"`     // of sound
	SampleRate int    `json:"sample_rate,omitempty"` // Hz
	Channels   int    `json:"channels,omitempty"`
	Header     uint32 `json:"header,omitempty"` // checksum of a header that must not change; 0: any will do
}

func (f format) equals(other format) bool {
	return f.Video == other.Video && f.Audio == other.Audio && f.Further == other.Further
}

func (f format) isKnown() bool { return f.Video.exists() || f.Audio.exists() }

// withSoundOf returns f with the sound of another format, or without sound if that has none.
func (f format) withSoundOf(other format) format {
	f.Audio = other.Audio
	f.SoundConfig = other.SoundConfig
	return f
}

// following returns the format in which an encoder goes on air after a publication. If it sends no
// sound, silence continues the publication's.
func (f format) following(publication format) format {
	bothLackSound := !publication.Audio.exists() && f.Video.exists()
	if !f.hasSound && (bothLackSound || publication.canBeSilent()) {
		return f.withSoundOf(publication)
	}
	return f
}

// slateFollowing does the same for a slate, which also gives up its sound or its picture to fit in.
func (f format) slateFollowing(publication format) format {
	f.hasSound = false
	f = f.following(publication)
	if f.Audio == publication.Audio && (f.Video == publication.Video || !publication.Video.exists()) {
		return publication
	}
	return f
}

// codecs returns a text such as "H.264 and AAC".
func (f format) codecs() string { return joinWords(" and ", f.Video.Codec, f.Audio.Codec) }

// String returns a text such as "H.264, AAC 48 kHz stereo".
func (f format) String() string {
	return joinWords(", ", f.Video.String(), f.Audio.String(), f.Further)
}

func (t trackFormat) exists() bool { return t.Codec != "" }

// takes reports whether a frame or a header of some format can go into this track. The headers of some
// codecs leave it to the frames to tell the sample rate and the channels.
func (t trackFormat) takes(other trackFormat) bool {
	if t.Header == 0 {
		other.Header = 0
	}
	other.Profile = cmp.Or(other.Profile, t.Profile)
	other.SampleRate = cmp.Or(other.SampleRate, t.SampleRate)
	other.Channels = cmp.Or(other.Channels, t.Channels)

	return t.exists() && t == other
}

func (t trackFormat) String() string {
	profile := (&codec.Format{Codec: t.Codec, Profile: t.Profile}).ProfileName()
	if profile == "LC" { // the usual one
		profile = ""
	}

	var rate string
	if t.SampleRate > 0 {
		rate = fmt.Sprintf("%g kHz", float64(t.SampleRate)/1000)
	}

	channels := fmt.Sprintf("with %d channels", t.Channels)
	if names := []string{"", "mono", "stereo"}; uint(t.Channels) < uint(len(names)) {
		channels = names[t.Channels]
	}

	return joinWords(" ", t.Codec, profile, rate, channels)
}

// joinWords leaves out empty words.
func joinWords(separator string, words ...string) string {
	return strings.Join(slices.DeleteFunc(words, func(word string) bool { return word == "" }), separator)
}

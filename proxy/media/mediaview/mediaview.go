// Package mediaview is what package describe tells about a stream. It needs no codec, so the Go client can import it.
package mediaview

import (
	"cmp"
	"fmt"
	"strings"
)

// Media describes a stream.
type Media struct {
	Tracks  []Track `json:"tracks,omitempty"`  // the tracks: video first, then by id
	Encoder string  `json:"encoder,omitempty"` // what the encoder calls itself
}

// Track describes one track. A zero value means that the stream does not tell, or not yet. Rates
// cover the last 4 to 12 seconds of media time, so a slow network does not change them.
type Track struct {
	Kind    string `json:"kind"`                      // video or audio
	ID      int    `json:"id"`                        // multitrack ID, PID, or the position among the RTP sources
	Codec   string `json:"codec,omitempty"`           // the codec's name, such as H.264 or AAC
	Profile string `json:"profile,omitempty"`         // the codec's profile, such as High
	BitRate int    `json:"bits_per_second,omitempty"` // bits a second of media time

	Width     int     `json:"width,omitempty"`             // in pixels
	Height    int     `json:"height,omitempty"`            // in pixels
	FrameRate float64 `json:"frames_per_second,omitempty"` // pictures a second of media time
	// KeyFrameInterval is the longest recent distance between key frames, in seconds.
	KeyFrameInterval float64 `json:"key_frame_interval_seconds,omitempty"`
	BFrames          bool    `json:"b_frames,omitempty"` // frames were sent in another order than they are shown

	SampleRate int `json:"sample_rate,omitempty"` // in Hz
	Channels   int `json:"channels,omitempty"`    // the number of sound channels
}

// First returns the first track of a kind.
func (m Media) First(kind string) (Track, bool) {
	for _, t := range m.Tracks {
		if t.Kind == kind {
			return t, true
		}
	}
	return Track{}, false
}

// BitRate returns the sum of all tracks, in bit/s.
func (m Media) BitRate() (sum int) {
	for _, t := range m.Tracks {
		sum += t.BitRate
	}
	return sum
}

// String lists the tracks, as in "H.264 1280x720 30 fps, AAC 48 kHz stereo".
func (m Media) String() string {
	var tracks []string
	for _, t := range m.Tracks {
		tracks = append(tracks, t.String())
	}
	return strings.Join(tracks, ", ")
}

// String returns the codec and what is known of the picture or the sound.
func (t Track) String() string {
	words := []string{cmp.Or(t.Codec, t.Kind)}
	if t.Width > 0 {
		words = append(words, fmt.Sprintf("%dx%d", t.Width, t.Height))
	}
	if t.FrameRate > 0 {
		words = append(words, fmt.Sprintf("%g fps", t.FrameRate))
	}
	if t.SampleRate > 0 {
		words = append(words, fmt.Sprintf("%g kHz", float64(t.SampleRate)/1000))
	}
	switch t.Channels {
	case 0:
	case 1:
		words = append(words, "mono")
	case 2:
		words = append(words, "stereo")
	default:
		words = append(words, fmt.Sprintf("%d channels", t.Channels))
	}
	return strings.Join(words, " ")
}

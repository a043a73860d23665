package clips

import (
	"fmt"
	"time"
)

// Kind describes a clip. The zero value of each field gives the ordinary form: H.264 without
// B-frames, a moving picture, and AAC noise in which no two frames are alike.
type Kind struct {
	Name string
	GOP  time.Duration // time between key frames; 0: no picture

	// Bitrate in bit/s is reached by [Kind.Fill]. 0 leaves the pictures as small as they are.
	Bitrate int

	BFrames bool
	HEVC    bool
	Opus    bool // instead of AAC, as WebRTC needs
	Cues    bool // a cue point in each second

	// Only MPEG-TS carries these.
	KLV       bool // a unit without a timestamp in each second
	Languages int  // further tracks of sound, each a tone of [LanguageHertz]

	picture string // ffmpeg's source; empty: testsrc2
	x264    string // more parameters for the encoder
	size    string // of the picture; empty: 160x90
	noise   int    // selects another sound
	silent  bool
	looped  bool // every GOP is a copy of the first
	resized bool // the resolution changes with every third GOP
}

// Kinds returns one kind for each way in which real streams differ. The first is [Plain].
func Kinds() []Kind {
	const gop = 2 * time.Second
	return []Kind{
		Plain(),
		{Name: "b-frames", GOP: gop, BFrames: true},
		{Name: "open-gop", GOP: gop, BFrames: true, x264: ":open-gop=1"},
		{Name: "intra-refresh", GOP: gop, x264: ":intra-refresh=1:ref=1"},
		{Name: "long-gop", GOP: 10 * time.Second},
		{Name: "slide", GOP: gop, picture: "smptebars"},
		{Name: "loop", GOP: gop, looped: true},
		{Name: "silence", GOP: gop, silent: true},
		{Name: "sound-only"},
		{Name: "hevc", GOP: gop, HEVC: true},
		{Name: "cue-points", GOP: gop, Cues: true},
		{Name: "resized", GOP: gop, resized: true},
		{Name: "small-slices", GOP: gop, x264: ":slice-max-size=480"}, // their lengths start like a start code
	}
}

// Plain returns the ordinary kind, with a key frame every two seconds.
func Plain() Kind { return Kind{Name: "plain", GOP: 2 * time.Second} }

// Backup returns a kind for a second encoder. It has B-frames and another resolution than [Plain], and
// shares no frame with it.
func Backup() Kind {
	return Kind{Name: "backup", GOP: 2 * time.Second, BFrames: true, size: "192x108", noise: 1}
}

// Slate returns a kind that shares no frame and no resolution with [Plain] and [Backup].
func Slate() Kind { return Kind{Name: "slate", GOP: 2 * time.Second, size: "128x72", noise: 2} }

// Rung returns rendition n of a ladder, whose pictures are [RungWidth] wide.
func (k Kind) Rung(n int) Kind {
	k.size = fmt.Sprintf("%dx90", RungWidth(n))
	return k
}

// RungWidth is in pixels. Rendition 0 is the ordinary picture.
func RungWidth(n int) int { return 160 + 16*n }

// LanguageHertz returns the pitch of a further language, from 1 on.
func LanguageHertz(n int) int { return 500 * (n + 1) }

// Named returns the member of [Kinds] with that name. It panics if there is none.
func Named(name string) Kind {
	for _, k := range Kinds() {
		if k.Name == name {
			return k
		}
	}
	panic("no clip is named " + name)
}

// HasPicture is false for a clip of sound only.
func (k Kind) HasPicture() bool { return k.GOP > 0 }

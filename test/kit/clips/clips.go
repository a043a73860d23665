// Package clips generates the media that tests publish, and writes it as FLV and MPEG-TS. ffmpeg
// encodes each track once in a process. The pictures are tiny, so that many streams run on two cores.
package clips

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"
)

// PictureTime is the duration of one picture.
const PictureTime = time.Second / pictureRate

const (
	pictureRate = 25 // a second
	sampleRate  = 48000
)

// Track tells what a frame holds.
type Track int

// The tracks of a clip.
const (
	Picture Track = iota
	Sound
	Data
	KLV
	Language // the first further one; the others follow
)

// Frame is a picture, a frame of sound or a cue point.
type Frame struct {
	Track    Track
	DTS, PTS time.Duration // since the start of the clip
	Key      bool          // a decoder can start at this picture; Units then has the parameter sets
	// Units holds the NAL units of a picture, one frame of sound, or the name of a cue point.
	Units [][]byte
}

// Clip is generated media. Do not change its frames, because clips share them.
type Clip struct {
	Kind

	Frames []Frame // of all tracks, by DTS
}

// Make returns a clip of the given length, which is a whole number of seconds.
func Make(tb testing.TB, kind Kind, length time.Duration) *Clip {
	tb.Helper()
	c := &Clip{Kind: kind}
	if kind.HasPicture() {
		c.Frames = pictures(tb, kind, length)
	}
	c.Frames = append(c.Frames, encode(tb, soundOptions(kind), length)...)
	if kind.Cues {
		c.Frames = append(c.Frames, cues(length)...)
	}
	if kind.KLV {
		c.Frames = append(c.Frames, klvUnits(length)...)
	}
	for i := range kind.Languages {
		for _, f := range encode(tb, toneOptions(LanguageHertz(i+1)), length) {
			f.Track = Language + Track(i)
			c.Frames = append(c.Frames, f)
		}
	}
	slices.SortStableFunc(c.Frames, func(a, b Frame) int { return cmp.Compare(a.DTS, b.DTS) })
	return c
}

// From returns the frames that an encoder sends if it starts at a time: those from the next key
// frame on, with timestamps that start at 0.
func (c *Clip) From(at time.Duration) (frames []Frame, start time.Duration) {
	first := slices.IndexFunc(c.Frames, func(f Frame) bool { return f.DTS >= at && (f.Key || !c.HasPicture()) })
	if first < 0 {
		return nil, at
	}
	start = c.Frames[first].DTS
	for _, f := range c.Frames[first:] {
		frames = append(frames, f.shifted(-start))
	}
	return frames, start
}

func (f Frame) shifted(by time.Duration) Frame {
	f.DTS += by
	f.PTS += by
	return f
}

func pictures(tb testing.TB, kind Kind, length time.Duration) []Frame {
	tb.Helper()
	frames := slices.Clone(encode(tb, pictureOptions(kind, cmp.Or(kind.size, "160x90")), length))
	perGOP := int(kind.GOP / PictureTime)
	switch {
	case kind.looped:
		for i := range frames {
			frames[i].Units = frames[i%perGOP].Units
		}
	case kind.resized:
		larger := encode(tb, pictureOptions(kind, "192x108"), length)
		for i := range frames {
			if i/(3*perGOP)%2 == 1 {
				frames[i] = larger[i]
			}
		}
	}
	return frames
}

// cues returns cue points just before each full second, where a change of origins at a key frame
// can lose them.
func cues(length time.Duration) (frames []Frame) {
	for at := time.Second - PictureTime/2; at < length; at += time.Second {
		name := fmt.Appendf(nil, "cue-%04d", len(frames))
		frames = append(frames, Frame{Track: Data, DTS: at, PTS: at, Units: [][]byte{name}})
	}
	return frames
}

// klvUnits returns local sets of MISB ST 0601 with only a mission's name, at the times of the cue points.
func klvUnits(length time.Duration) []Frame {
	const key = "\x06\x0e\x2b\x34\x02\x0b\x01\x01\x0e\x01\x03\x01\x01\x00\x00\x00"

	frames := cues(length)
	for i := range frames {
		frames[i].Track = KLV
		frames[i].Units = [][]byte{fmt.Appendf([]byte(key), "\x0a\x03\x08klv-%04d", i)}
	}

	return frames
}

package hls

import (
	"bytes"
	"testing"
	"time"

	"srsx/proxy/media/describe"
	"srsx/test/kit/clips"
)

func TestSegmentWithOneTrackNamesItsCodec(t *testing.T) {
	picture := clips.Frame{Track: clips.Picture, Units: [][]byte{{0x65, 0x88}}}
	sound := clips.Frame{Track: clips.Sound, Units: [][]byte{{0x21, 0x10}}}

	for want, frames := range map[string][]clips.Frame{describe.H264: {picture}, describe.AAC: {sound}, "": {picture, sound}} {
		clip := clips.Clip{Kind: clips.Named("plain")} // its tables announce both tracks
		for _, frame := range frames {
			for range 100 {
				frame.DTS += 40 * time.Millisecond
				frame.PTS = frame.DTS
				clip.Frames = append(clip.Frames, frame)
			}
		}

		if got := onlyCodec(bytes.NewReader(clip.TS(t))); got != want {
			t.Errorf("codec = %q; want %q", got, want)
		}
	}
}

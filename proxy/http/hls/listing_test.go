package hls

import (
	"bytes"
	"testing"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/formats/mpegts"
	"github.com/bluenviron/mediacommon/v2/pkg/formats/mpegts/codecs"
)

func TestSegmentIsCutAtTheNearestKeyFrame(t *testing.T) {
	var b bytes.Buffer
	video := &mpegts.Track{Codec: &codecs.H264{}}
	w := &mpegts.Writer{W: &b, Tracks: []*mpegts.Track{video}}
	if err := w.Initialize(); err != nil {
		t.Fatal(err)
	}
	for second := range int64(10) { // every other frame is a key frame
		at := (100 + second) * 90_000
		if err := w.WriteH264(video, at, at, [][]byte{append([]byte{5 - 4*byte(second%2)}, "frame"...)}); err != nil {
			t.Fatal(err)
		}
	}
	for millis, want := range map[int]int{-500: 0, 900: 0, 3200: 4, 4800: 4, 9100: 10, 12_000: 10} {
		part, duration := cutNear(b.Bytes(), 10*time.Second, time.Duration(millis)*time.Millisecond)
		if frames := bytes.Count(part, []byte("frame")); frames != want || duration != time.Duration(want)*time.Second {
			t.Errorf("at %d ms: %d frames in %s; want %d", millis, frames, duration, want)
		}
	}
}

package splice_test

import (
	"testing"
	"time"

	"srsx/proxy/media/splice"
)

// intraRefresh returns a frame of H.264 as SRS makes it from SRT. Every 25th is a recovery point.
func intraRefresh(n, size int) splice.Message {
	data := []byte{0x27, 1, 0, 0, 0}
	if n%25 == 0 {
		data = append(data, 0, 0, 0, 3, 6, 6, 0x80)
	}

	data = append(data, 0, 0, 0, 3, 0x41, byte(n>>8), byte(n))

	return splice.Message{Type: splice.Video, Timestamp: uint32(40 * n), Data: append(data, make([]byte, size)...)}
}

func TestReplayOfANewFeedEndsInTimeAndHoldsLittle(t *testing.T) {
	for name, c := range map[string]struct{ frameSize, want int }{
		"its newest GOP is kept":        {frameSize: 1000, want: 11},
		"a large GOP loses its start":   {frameSize: 300_000, want: 4},
		"a huge frame is the only held": {frameSize: 3 << 20, want: 1},
	} {
		var timeline splice.Timeline
		timeline.Note(intraRefresh(0, 0))

		start := time.Now()
		replay := timeline.ExpectReplay(&splice.Lead{}, start)

		for n := 90; n < 110; n++ {
			if due := replay.Add(intraRefresh(n, c.frameSize), start); len(due) > 0 {
				t.Fatalf("%s: frame %d ends the replay", name, n)
			}
		}

		due := replay.Add(intraRefresh(110, c.frameSize), start.Add(2*time.Second))
		if len(due) != c.want || !replay.IsOver() {
			t.Errorf("%s: %d frames are due; want %d, and the end of the replay", name, len(due), c.want)
		}
	}
}

func TestReplayWaitsForACacheThatIsStillArriving(t *testing.T) {
	const lastKey = 500 // of the player, 20 s into the cache

	for name, c := range map[string]struct {
		perFrame time.Duration
		want     int // the frame that ends the replay
	}{
		"at five times real time":   {8 * time.Millisecond, lastKey},
		"at three times real time":  {13 * time.Millisecond, lastKey},
		"a live feed is no cache":   {40 * time.Millisecond, 50},
		"a slow line has its limit": {25 * time.Millisecond, 400},
	} {
		var timeline splice.Timeline
		timeline.Note(intraRefresh(lastKey, 0))

		start := time.Now()
		replay := timeline.ExpectReplay(&splice.Lead{}, start)

		n := 0
		for len(replay.Add(intraRefresh(n, 0), start.Add(time.Duration(n)*c.perFrame))) == 0 {
			n++
		}

		if n != c.want {
			t.Errorf("%s: frame %d ends the replay; want frame %d", name, n, c.want)
		}
	}
}

func TestFeedThatRepeatsNothingHasNoReplay(t *testing.T) {
	var timeline splice.Timeline
	timeline.Note(intraRefresh(0, 0))
	timeline.Forget()

	if replay := timeline.ExpectReplay(&splice.Lead{}, time.Now()); !replay.IsOver() {
		t.Error("the frames of a new publisher are held back")
	}
}

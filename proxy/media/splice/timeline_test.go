package splice

import (
	"testing"
	"unsafe"
)

// picture is frame n of a stream with a key frame each second. Its content repeats after period frames.
func picture(n, period int, clock uint32) Message {
	m := Message{Type: Video, Timestamp: uint32(n)*40 + clock, Data: []byte{0x27, 1, byte(n % period)}}
	if n%25 == 0 {
		m.Data[0] = 0x17
	}
	return m
}

func TestSwitchNeitherRepeatsNorDropsNewFrames(t *testing.T) {
	for name, test := range map[string]struct {
		period, from int
		drift        uint32 // of the new clock, after its key frame
		want         int    // the first frame after number 109
	}{
		"the same group":           {256, 100, 0, 110},
		"the group before":         {256, 75, 0, 110},
		"SRS corrects the clock":   {256, 100, 7, 110},
		"a later group":            {256, 120, 0, 125},
		"a still image of x264":    {50, 125, 0, 125},
		"a loop that starts again": {125, 125, 0, 125},
	} {
		var line Timeline
		for n := range 110 {
			line.Note(picture(n, test.period, 0))
		}
		line.Switch()
		for n, clock := test.from, uint32(5000); n < 250; n, clock = n+1, 5000+test.drift {
			m, ok := line.Retime(picture(n, test.period, clock))
			if ok != (n >= test.want) || (ok && m.Timestamp != uint32(110+n-test.want)*40+test.drift) {
				t.Fatalf("%s: frame %d is at %d, delivered: %v", name, n, m.Timestamp, ok)
			}
		}
		if !line.Settled() {
			t.Errorf("%s: the switch does not end", name)
		}
	}
}

func TestNewFeedIsShownAfterTheLastPicture(t *testing.T) {
	var line Timeline
	line.Note(Message{Type: Video, Timestamp: 1000, Data: []byte{0x27, 1, 0, 0, 160, 0, 0, 0}})
	line.Switch()
	if m, _ := line.Retime(Message{Type: Video, Data: []byte{0x17, 1, 0, 0, 80, 0, 0, 0}}); m.Timestamp+80 != 1200 {
		t.Errorf("the key frame is shown at %d; want 40 ms after 1160", m.Timestamp+80)
	}
}

func TestTimelineIsSmallAndDoesNotAllocate(t *testing.T) {
	if size := unsafe.Sizeof(Timeline{}); size > 1536 {
		t.Errorf("a Timeline has %d bytes", size)
	}
	for _, ts := range []bool{false, true} {
		feed := origin{batch: 1}.feed(t, show{picture: looping, sound: changing, gop: 1000, ts: ts, cues: !ts}, 0, 5000)
		var line Timeline
		allocations := testing.AllocsPerRun(10, func() {
			for _, a := range feed {
				line.Note(a.Message)
			}
			line.Switch()
			for _, a := range feed {
				line.Retime(a.Message)
			}
		})
		if allocations > 0 {
			t.Errorf("%v allocations; MPEG-TS: %v", allocations, ts)
		}
	}
}

func TestTracksThatDriftApartKeepTheirTimestamps(t *testing.T) {
	var timeline Timeline
	for n := range uint32(2000) {
		for _, m := range []Message{{Video, 40 * n, []byte("\x17\x01abcd")}, {Audio, 37 * n, []byte("\xaf\x01a")}} {
			if got, ok := timeline.Retime(m); !ok || got.Timestamp != m.Timestamp {
				t.Fatalf("the frame at %d ms is at %d, %v", m.Timestamp, got.Timestamp, ok)
			}
		}
	}
}

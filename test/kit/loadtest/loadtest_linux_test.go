package loadtest

import (
	"fmt"
	"strings"
	"testing"

	"srsx/test/kit/waittest"
)

func TestAllFramesArrive(t *testing.T) {
	d := Start(t)
	for name, c := range map[string]Clients{
		"publish": {Kind: Publish, Addr: d.RTMP}, "play": {Kind: Play, Addr: d.RTMP}, "flv": {Kind: FLV, Addr: d.HTTP},
	} {
		for load, l := range map[string]Load{"paced": Stream(2), "unpaced": {Frame: 16384}} {
			t.Run(name+"/"+load, func(t *testing.T) {
				c.Count = 4
				c.AtOnce = 2
				s := d.Open(t, c)
				defer s.Close()
				stop := s.Start(l)
				s.meter.await(t, map[bool]int{true: 20, false: 2000}[l.PerSecond > 0])
				lost := stop()
				got := s.Take()
				if lost+got.Lost+got.Bad > 0 || got.Bytes < got.Frames*1000 {
					t.Errorf("%d frames, %d bytes, %d lost, %d bad; want none lost, none bad", got.Frames, got.Bytes, lost+got.Lost, got.Bad)
				}
				if heard := s.all[0].nextSound > 0; heard != l.Sound {
					t.Errorf("sound has arrived: %t, want %t", heard, l.Sound)
				}
			})
		}
	}
}

// await waits for the given number of frames, or for a bad one.
func (m *meter) await(t *testing.T, frames int) {
	t.Helper()
	waittest.Eventually(t, fmt.Sprintf("%d frames arrive", frames), func() bool {
		m.mu.Lock()
		defer m.mu.Unlock()
		return m.tally.Frames >= frames || m.tally.Bad > 0
	})
}

func TestHLSResponsesAreComplete(t *testing.T) {
	for _, forSegments := range []bool{false, true} {
		d := Start(t)
		v := d.Watch(t, d.HTTP, 2, forSegments)
		stop := v.Start(Load{})
		v.meter.await(t, 20)
		stop()
		if got := v.Take(); got.Bad > 0 {
			t.Errorf("%d answers, %d bad; want none bad", got.Frames, got.Bad)
		}
	}
	if strings.Count(string(Start(t).playlistResponse("live", "")), ".ts") != segments {
		t.Error("the playlist lacks segments")
	}
}

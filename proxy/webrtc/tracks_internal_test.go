package webrtc

import (
	"errors"
	"strings"
	"testing"

	"srsx/proxy/edge"
	"srsx/proxy/webrtc/fanout"
)

// A letter is a tick with audio, video or both. A capital one causes a new offer.
func TestPullOffersAgainWhenTracksMayHaveChanged(t *testing.T) {
	for _, ticks := range []string{"v....vvV", "b....aaA", "b....vbbb....avvv", "......vvvv", "v...v...vvv", "v....vvVv....vvvv"} {
		var w trackWatch
		for i, c := range ticks {
			for kind, letters := range map[fanout.Kind]string{fanout.Audio: "aAb", fanout.Video: "vVb"} {
				if strings.ContainsRune(letters, c) {
					w.note(kind)
				}
			}
			offers := w.tick() != nil
			if offers != strings.ContainsRune("AV", c) {
				t.Errorf("%s: tick %d = %t", ticks, i, offers)
			}
			if offers {
				w.begin()
			}
		}
	}
}

func TestPullLeavesASessionThatStaysSilentAfterAFailover(t *testing.T) {
	var w trackWatch

	for range 2 { // media starts the count again
		w.note(fanout.Video)
		_ = w.tick()

		for session := range maxEmpty + 1 {
			w.begin()

			for tick := 1; tick <= startTicks; tick++ {
				err := w.tick()
				if errors.Is(err, edge.ErrSilent) != (tick == startTicks && session < maxEmpty) {
					t.Errorf("session %d, tick %d: %v", session, tick, err)
				}
			}
		}
	}
}

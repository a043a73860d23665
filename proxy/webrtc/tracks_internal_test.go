package webrtc

import (
	"strings"
	"testing"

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
			offers := w.tick()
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
	w.note(fanout.Video)
	w.tick()

	for session := range 2 {
		w.begin()
		for tick := 1; tick <= startTicks; tick++ {
			if offers := w.tick(); offers != (tick == startTicks) {
				t.Errorf("session %d, tick %d: a new offer: %t", session, tick, offers)
			}
		}
	}
}

//go:build full

package real

import (
	"fmt"
	"testing"
	"time"

	"srsx/test/kit/realorigin"
)

// terminated returns a show whose encoder ends its WebRTC at the peer. That encoder answers no PLI, and the show
// fails if it must reconnect.
func terminated(events ...event) show {
	s := simple("plain", webRTC, events...)
	s.terminates = true

	return s
}

func terminatedShows(kind realorigin.Kind) map[string]show {
	const after = 8 * time.Second

	drained := terminated(event{action: drain})
	drained.deployment = raft
	drained.edge = true

	alone := terminated(event{action: hangOrigin})
	alone.oneOrigin = true

	stopped := terminated(event{action: stopPeer, peer: encodersPeer})
	stopped.deployment = raft

	shows := map[string]show{
		"drain":       drained,
		"moves":       terminated(event{action: move}, event{after: after, action: move}),
		"crash":       terminated(event{action: killOrigin}),
		"hang":        terminated(event{action: hangOrigin}),
		"restart":     terminated(event{action: restartOrigin}),
		"only-origin": alone,
		"hot-restart": terminated(event{action: hotRestart, peer: encodersPeer}, event{after: time.Second, action: move}),
		"returns":     terminated(event{action: encoderReturns}),
		"peer-stops":  stopped,
	}

	if kind == realorigin.SRS {
		byTS := terminated(event{action: move}, event{after: after, action: killOrigin})
		byTS.httpTS = true
		shows["by-ts"] = byTS
	}

	return shows
}

// eachWHIPOrigin runs a test at each origin that has WebRTC.
func eachWHIPOrigin(t *testing.T, test func(t *testing.T, origin realorigin.Program)) {
	t.Parallel()

	for _, origin := range origins(t) {
		if origin.Kind != realorigin.Nginx {
			t.Run(origin.Name, func(t *testing.T) {
				t.Parallel()
				test(t, origin)
			})
		}
	}
}

func TestHardChangesOfWHIP(t *testing.T) {
	eachWHIPOrigin(t, func(t *testing.T, origin realorigin.Program) {
		for name, s := range terminatedShows(origin.Kind) {
			t.Run(name, func(t *testing.T) {
				t.Parallel()

				s.origin = origin
				p, _ := run(t, s, "-run "+t.Name())
				p.requireAllPlayed()
			})
		}
	})
}

// The peer repairs all loss. The origin alone, which is as good as the relay, drops pictures on these lines.
func TestHardLinesOfWHIP(t *testing.T) {
	eachWHIPOrigin(t, func(t *testing.T, origin realorigin.Program) {
		for _, roundTrip := range []time.Duration{20 * time.Millisecond, 200 * time.Millisecond} {
			t.Run(fmt.Sprint(roundTrip), func(t *testing.T) {
				t.Parallel()

				s := far(encodersLine, line{roundTrip: roundTrip, loss: maxLoss}, 2, webRTC, rtmp)
				s.origin = origin
				s.terminates = true

				p, _ := run(t, s, "-run "+t.Name())
				p.requireAllPlayed()
			})
		}
	})
}

package replicated

import (
	"testing"
	"testing/synctest"

	"srsx/fsm"
	"srsx/lb"
)

// One peer may reclaim a stream while a session at another asks for an origin.
func TestRestartedOriginKeepsRoomUntilTheStreamIsPlaced(t *testing.T) {
	for name, avoid := range map[string][]lb.OriginID{"none is chosen": {"a", "b"}, "another is chosen": {"a"}, "it is chosen": {"b"}} {
		synctest.Test(t, func(t *testing.T) {
			d := newDeciderFixture(t, lb.Limits{})
			stream := lb.Stream{VHost: "v", App: "live", Name: "s"}
			d.observe(d.state, fsm.Change{Kind: fsm.Released, Reason: fsm.ReasonRestarted, Stream: stream, Origin: "a"})

			_, _ = d.choose(d.state, lb.Want{Stream: stream, Protocol: lb.RTMP, Avoid: avoid}, fsm.Holder{Peer: "p", Epoch: 1})

			if load := d.loadLocked("a"); load.Seats+load.Pending != 1 {
				t.Errorf("%s: the stream counts %d times at its origin, want once", name, load.Seats+load.Pending)
			}
		})
	}
}

package edge_test

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/session/follow"
)

// The viewer still waits for its answer in the first case, and has been accepted in the second.
func TestUpstreamThatDiesBeforeMediaHasNotRefused(t *testing.T) {
	for _, life := range []time.Duration{time.Millisecond, time.Second} {
		synctest.Test(t, func(t *testing.T) {
			e, up := startEdge(t)
			up.spare = "next"
			time.AfterFunc(life, func() {
				up.locked(func() { up.cached = 5 })
				up.last().end <- io.ErrUnexpectedEOF
			})

			w := watch(t, e)
			defer w.Close()
			time.Sleep(life)

			if got := frames(t, w); len(got) != 5 {
				t.Errorf("after %s: got %d frames; want 5 from the next upstream", life, len(got))
			}
		})
	}
}

func TestPeerThatDiesBeforeMediaIsReplaced(t *testing.T) {
	peers, stop := listening(t, "a", "b")
	via := edge.NewVia(directOpener{}, func() []edge.Peer { return peers })
	session, err := via.Open(t.Context(), proxy.Request{Stream: cam, Protocol: lb.RTMP})
	if err != nil {
		t.Fatal(err)
	}

	dead := session.Origin()
	stop[string(dead.ID)]()

	err = session.Recover(t.Context(), dead, follow.ErrClosedEarly)
	if err != nil || session.Origin().ID == dead.ID {
		t.Errorf("Recover = %v, at %s; want the other peer", err, session.Origin().ID)
	}
}

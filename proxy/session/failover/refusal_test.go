package failover_test

import (
	"io"
	"testing"
	"time"

	"srsx/proxy/session/failover"
)

// MediaMTX closes a publisher without a password some seconds after its first frame.
func TestLateRefusalUndoesAMove(t *testing.T) {
	s := newScript(t, true)
	s.machine = failover.New(failover.Config{Publish: true}, origin("a")) // without MinOverlap, as for RTMP
	s.retarget("a b:joining").send(failover.Opened{ID: 2}).want("Open 2 b, Prepare 2")
	s.send(failover.Ready{ID: 2, After: 2 * time.Second}).wait(2 * time.Second).want("Switch 2, Joined b")

	s.retarget("b a:leaving").wait(1100 * time.Millisecond).send(failover.KeyFrame{ID: 1}).wait(1400 * time.Millisecond).want("")
	s.send(failover.Ended{ID: 2, Err: io.EOF}).want("Close 2, Joined b failed")
	s.retarget("a").done = nil
	s.wantRest()
}

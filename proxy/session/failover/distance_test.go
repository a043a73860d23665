package failover_test

import (
	"testing"
	"time"

	"srsx/proxy/session/failover"
)

func TestMoveToAFarOriginAllowsForSlowStart(t *testing.T) {
	const ms = time.Millisecond
	for setup, rampUp := range map[time.Duration]time.Duration{50 * ms: 100 * ms, 1500 * ms: 3000 * ms, 9000 * ms: 4000 * ms} {
		s := newScript(t, true)
		s.retarget("a b:joining").wait(setup).send(failover.Opened{ID: 2}).want("Open 2 b, Prepare 2")

		s.send(failover.Ready{ID: 2}).wait(rampUp - ms).want("")
		s.wait(ms).want("Switch 2, Joined b")

		s.retarget("a:leaving b").wait(4 * time.Second).send(failover.KeyFrame{ID: 1})
		s.wait(time.Second + rampUp - ms).want("")
		s.wait(ms).want("Close 1, Left a")
	}
}

package liveness_test

import (
	"context"
	"testing"
	"time"

	"srsx/lb"
	"srsx/lb/liveness"
)

// All origins hang. No peer reports the spare, so its verdict takes a probe and then a poll. If the other verdicts
// came first, all streams would go to the spare.
func TestVerdictsWaitForAProbeAndItsPoll(t *testing.T) {
	slowPoll := func(context.Context, lb.Origin) error {
		time.Sleep(liveness.ProbeTimeout)
		return errSeenDead
	}

	withTracker(t, func(w *fixture) {
		w.slow = time.Hour
		w.watch("spare", "1", false)
		w.after(ttl + 600*time.Millisecond) // its probe has just begun

		for _, id := range []string{"a", "b"} {
			w.watch(id, "1", false)
			w.tracker.Suspect(lb.OriginID(id), context.DeadlineExceeded)
		}

		w.after(2*liveness.ProbeTimeout - 200*time.Millisecond)
		w.expect()

		w.after(200 * time.Millisecond)
		for _, id := range []lb.OriginID{"a", "b", "spare"} {
			if w.now(id).State != lb.Down {
				w.Errorf("%s is not down", id)
			}
		}
	}, slowPoll)
}

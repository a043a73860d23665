package ingest

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"srsx/proxy"
)

// fixedTargets is a session whose origin is never declared down.
type fixedTargets struct {
	countingSession

	targets proxy.Targets
}

func (s fixedTargets) Targets() proxy.Targets { return s.targets }

func TestLinkOutlastsAHangBeforeTheBalancersVerdict(t *testing.T) {
	for _, isFailing := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			e, o := startShow(t)
			e.session = fixedTargets{targets: proxy.Targets{{Origin: o.origin, Role: proxy.Live, IsFailing: isFailing}}}

			hang, cancel := context.WithTimeout(t.Context(), 12*time.Second)
			defer cancel()
			o.ctx = hang

			err := o.keepAlive()
			if (err == nil) != isFailing || (o.stalls == 1) != isFailing {
				t.Errorf("with failing=%t, the link ends with %v, and reports %d stalls", isFailing, err, o.stalls)
			}
		})
	}
}

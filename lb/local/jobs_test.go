package local_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"srsx/lb/jobs"
	"srsx/lb/local"
)

// Sessions still need the balancer while their peer shuts down.
func TestJobsAreListedAndRunUntilClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var registry jobs.Registry
		ctx, cancel := context.WithCancel(jobs.WithRegistry(t.Context(), &registry))
		b := local.Start(ctx, local.Config{Peer: "p"})

		cancel()
		synctest.Wait()

		for name, isLeaders := range map[string]bool{"balancer.report": false, "balancer.expire": true, "balancer.probe-origins": true} {
			if !slices.ContainsFunc(registry.List(), func(s jobs.Status) bool { return s.Name == name && s.Leader == isLeaders }) {
				t.Errorf("%s is not listed with Leader = %t", name, isLeaders)
			}
		}

		if err := b.Close(); err != nil || len(registry.List()) > 0 {
			t.Errorf("Close = %v, and leaves %+v; want no jobs", err, registry.List())
		}
	})
}

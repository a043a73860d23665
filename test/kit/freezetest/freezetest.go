// Package freezetest lets a test look at a peer that has just been thawed.
package freezetest

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"srsx/proxy/transport/freeze"
	"srsx/test/kit/waittest"
)

// Review reports a freeze, and runs review while all media is held back. That concerns the whole process,
// so the test must not be parallel. review runs on another goroutine.
func Review(tb testing.TB, review func()) {
	tb.Helper()

	ctx, stop := context.WithCancel(tb.Context())
	var watching sync.WaitGroup
	defer watching.Wait()
	defer stop()

	var isDone atomic.Bool
	watching.Go(func() {
		reviewOnce := sync.OnceFunc(func() {
			review()
			isDone.Store(true)
		})

		freeze.Watch(ctx, func(time.Duration) { reviewOnce() })
	})

	waittest.Eventually(tb, "a review", func() bool {
		freeze.Report()
		freeze.Await()

		return isDone.Load()
	})
}

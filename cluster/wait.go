package cluster

import (
	"context"
	"time"
)

// retryPause is how long to wait before something is tried again that raft has
// just refused and says nothing more about.
const retryPause = 10 * time.Millisecond

// sleep returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// until returns a context that ends with ctx and when over is closed, for why.
func until(ctx context.Context, over <-chan struct{}, why error) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		select {
		case <-over:
			cancel(why)
		case <-ctx.Done():
		}
	}()
	return ctx, func() { cancel(context.Canceled) }
}

// waitFor reports whether wait returned in time.
func waitFor(timeout time.Duration, wait func()) bool {
	done := make(chan struct{})
	go func() {
		defer close(done)
		wait()
	}()
	select {
	case <-done:
		return true
	case <-time.After(timeout):
		return false
	}
}

// replaceIn leaves only the newest value in a channel of size 1.
func replaceIn[T any](c chan T, v T) {
	select {
	case <-c:
	default:
	}
	c <- v
}

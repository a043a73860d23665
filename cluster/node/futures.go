package node

import (
	"context"
	"sync"

	"github.com/hashicorp/raft"
)

// pendingFutures tracks the goroutines that wait for raft. Raft never answers a request that is still
// queued when it shuts down, so Close drains these first.
type pendingFutures struct {
	running sync.WaitGroup

	mu       sync.Mutex
	draining bool // guarded by mu
}

// start runs wait in a goroutine. After drain it does nothing and returns false.
func (f *pendingFutures) start(wait func()) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.draining {
		f.running.Go(wait)
	}
	return !f.draining
}

// do returns the result of call, which may block forever, unless ctx ends first.
func (f *pendingFutures) do(ctx context.Context, call func() error) error {
	result := make(chan error, 1)
	if !f.start(func() { result <- call() }) {
		return ErrClosed
	}
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// await is do for a request that returns a future.
func (f *pendingFutures) await(ctx context.Context, request func() raft.Future) error {
	return f.do(ctx, func() error { return request().Error() })
}

func (f *pendingFutures) drain() {
	f.mu.Lock()
	f.draining = true
	f.mu.Unlock()
	f.running.Wait()
}

package async

import (
	"context"
	"sync"
)

// Calls tracks the goroutines that wait for a library whose calls take no context, so that its owner can drain them
// before it closes the library.
type Calls struct {
	ErrClosed error // what Do returns after Drain

	running  sync.WaitGroup
	mu       sync.Mutex
	draining bool // guarded by mu
}

// Start runs wait in a goroutine. After Drain it does nothing and returns false.
func (c *Calls) Start(wait func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.draining {
		c.running.Go(wait)
	}
	return !c.draining
}

// Do returns the result of call, which may block forever, unless ctx ends first.
func (c *Calls) Do(ctx context.Context, call func() error) error {
	result := make(chan error, 1)
	if !c.Start(func() { result <- call() }) {
		return c.ErrClosed
	}
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Drain refuses new calls, and waits for the others.
func (c *Calls) Drain() {
	c.mu.Lock()
	c.draining = true
	c.mu.Unlock()
	c.running.Wait()
}

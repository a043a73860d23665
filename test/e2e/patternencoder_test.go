package e2e

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/waittest"
)

// encoder publishes a pattern and reconnects for ever, as encoders do.
type encoder struct {
	name string
	stop func() // returns when it has left

	mu      sync.Mutex
	broken  time.Time     // guarded by mu; first attempt since it was cut off; zero: publishing
	longest time.Duration // guarded by mu; from the first attempt to the next success
	cuts    int           // guarded by mu
	// accepted is true while the stream is published. Guarded by mu.
	accepted bool
}

// reconnectAfter is how long an encoder waits before it tries again.
const reconnectAfter = 200 * time.Millisecond

func (e *encoder) run(ctx context.Context, to mediatest.Target) {
	for ctx.Err() == nil {
		e.attempt(ctx, to)
		select {
		case <-ctx.Done():
		case <-time.After(reconnectAfter):
		}
	}
}

func (e *encoder) attempt(ctx context.Context, to mediatest.Target) {
	e.mu.Lock()
	if e.broken.IsZero() {
		e.broken = time.Now()
	}
	e.mu.Unlock()
	c, err := mediatest.Dial(ctx, to)
	if err != nil {
		return
	}
	defer c.Close()
	if err := c.Publish(e.name); err != nil {
		return
	}
	e.mu.Lock()
	e.longest = max(e.longest, time.Since(e.broken))
	e.broken = time.Time{}
	e.accepted = true
	e.mu.Unlock()
	_ = c.Send(ctx, mediatest.NewPattern(e.name))
	e.mu.Lock()
	e.accepted = false
	e.cuts++
	e.mu.Unlock()
}

// resetStats starts a new measurement.
func (e *encoder) resetStats() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.longest = 0
	e.cuts = 0
}

func (e *encoder) measured() (longest time.Duration, cuts int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.longest, e.cuts
}

// publishing reports whether the origin has accepted the stream.
func (e *encoder) publishing() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.accepted
}

// live is the app of all streams that the tests count.
func live(addr string) mediatest.Target { return mediatest.Target{Addr: addr, App: "live"} }

// startEncoders runs encoders until the test ends.
func startEncoders(t *testing.T, to mediatest.Target, prefix string, n int) []*encoder {
	t.Helper()
	encoders := make([]*encoder, n)
	for i := range encoders {
		encoders[i] = startEncoder(t, to, fmt.Sprintf("%s%03d", prefix, i))
	}
	return encoders
}

func startEncoder(t *testing.T, to mediatest.Target, name string) *encoder {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	e := &encoder{name: name, stop: func() { cancel(); running.Wait() }}
	t.Cleanup(e.stop)
	running.Go(func() { e.run(ctx, to) })
	return e
}

// awaitPublishing waits until each encoder's origin has accepted its stream.
func awaitPublishing(t *testing.T, encoders []*encoder) {
	t.Helper()
	for _, e := range encoders {
		waittest.Within(t, 30*time.Second, e.name+" is published", e.publishing)
	}
}

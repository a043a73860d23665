package routing

import (
	"context"
	"slices"
	"sync"
	"time"

	"srsx/lb"
)

// A host that has vanished refuses nothing, so each dial of it takes its whole timeout. Hosts vanish
// together, and their origins look idle, so new streams would try them one after the other. The first
// timeout therefore starts a sweep, which dials all origins at once.

// sweeps lets sessions share a sweep. The zero value is ready to use.
type sweeps struct {
	mu   sync.Mutex
	done chan struct{} // of the latest; guarded by mu, as is next
	next time.Time
}

// startSweep starts a sweep, unless one runs or has just ended. The channel is closed at its end.
func (c *connector) startSweep() <-chan struct{} {
	s := &c.sweeps
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Now().Before(s.next) {
		return s.done
	}
	timeout := min(maxSweepTime, c.config.PlaceTimeout/5)
	done := make(chan struct{})
	s.done = done
	s.next = time.Now().Add(timeout + sweepPause)
	go func() {
		defer close(done)
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		c.sweep(ctx)
	}()
	return done
}

// sweep ejects and reports the origins that do not accept a connection before ctx ends. If none does,
// the fault is more likely this peer's, and it ejects none.
func (c *connector) sweep(ctx context.Context) {
	ejected := c.ejected.avoid()
	origins := slices.DeleteFunc(c.Balancer().Origins(), func(o lb.OriginStatus) bool {
		return o.State != lb.Up || len(o.Endpoints.RTMP) == 0 || slices.Contains(ejected, o.ID)
	})
	failures := make([]error, len(origins))
	var dials sync.WaitGroup
	for i, o := range origins {
		dials.Go(func() { failures[i] = c.checker.CheckPort(ctx, o.Endpoints.RTMP[0]) })
	}
	dials.Wait()
	if !slices.Contains(failures, nil) {
		return
	}
	for i, err := range failures {
		if err != nil {
			c.eject(origins[i].Origin, lb.RTMP, err)
		}
	}
}

// awaitSweep returns at once for a nil channel.
func awaitSweep(ctx context.Context, swept <-chan struct{}) {
	if swept == nil {
		return
	}
	select {
	case <-swept:
	case <-ctx.Done():
	}
}

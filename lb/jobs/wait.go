package jobs

import (
	"cmp"
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"
)

// Sleep waits for d or the end of ctx, and reports whether ctx goes on. d may be zero or negative.
func Sleep(ctx context.Context, d time.Duration) bool {
	if d > 0 {
		select {
		case <-ctx.Done():
		case <-time.After(d):
		}
	}

	return ctx.Err() == nil
}

// Attempt calls try with a timeout. If that expires although this process did not run for a quarter of it, as in a
// paused virtual machine, the other side is not to blame. It then calls try again, up to three times in all.
func Attempt(ctx context.Context, timeout time.Duration, try func(context.Context) error) error {
	const steps, attempts = 16, 3

	for attempt := 1; ; attempt++ {
		var awake atomic.Int32 // steps; a pause of any length counts as one
		began := time.Now()
		limited, cancel := context.WithTimeout(ctx, timeout)
		counter := time.AfterFunc(timeout/steps, func() {
			for awake.Add(1); Sleep(limited, timeout/steps); {
				awake.Add(1)
			}
		})

		err := try(limited)
		counter.Stop()
		cancel()

		wasPaused := time.Since(began) >= timeout && awake.Load() < steps*3/4
		if err == nil || !wasPaused || ctx.Err() != nil || attempt == attempts {
			return err
		}
	}
}

// Backoff yields the delays between attempts, which grow from Min to Max. It reads no clock, and a
// copy goes on independently. It is not safe for concurrent use.
type Backoff struct {
	Min time.Duration
	Max time.Duration // 0: every delay is Min
	// Factor is the growth with each attempt. The default is 2.
	Factor float64
	// Jitter, from 0 to 1, is the largest part that is taken off a delay at random, so that callers
	// that failed together do not retry together.
	Jitter float64

	last time.Duration
}

// Next counts a failed attempt, and returns the delay until the next one.
func (b *Backoff) Next() time.Duration {
	grown := time.Duration(float64(b.last) * cmp.Or(b.Factor, 2))
	b.last = max(b.Min, min(grown, b.Max))

	return b.last - time.Duration(float64(b.last)*b.Jitter*rand.Float64())
}

// Reset makes Min the next delay.
func (b *Backoff) Reset() { b.last = 0 }

// Wait sleeps for the next delay, and reports whether ctx goes on.
func (b *Backoff) Wait(ctx context.Context) bool { return Sleep(ctx, b.Next()) }

// Retry calls try until it succeeds, declines a retry or ctx ends, and at least once. If ctx interrupts
// an attempt, Retry returns the previous error, which says more than the cancellation.
func Retry(ctx context.Context, backoff Backoff, try func() (retry bool, err error)) error {
	var last error

	for {
		retry, err := try()
		if err == nil || !retry {
			return err
		}

		if last == nil || ctx.Err() == nil {
			last = err
		}

		if !backoff.Wait(ctx) {
			return last
		}
	}
}

// Package async has the concurrency helpers that the cluster's packages share.
package async

import (
	"context"
	"iter"
	"math/rand/v2"
	"time"
)

// Sleep waits for d. It returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// UntilNext returns the time until the next multiple of an interval, at which other periodic work wakes
// the process too.
func UntilNext(interval time.Duration) time.Duration {
	return interval - time.Duration(time.Now().UnixNano())%interval
}

// Backoff yields the pauses between attempts, which double from Min to Max.
type Backoff struct {
	Min, Max time.Duration
	// Jitter takes up to half off each pause. The next one doubles what is left.
	Jitter bool

	last time.Duration
}

// Next counts a failed attempt, and returns the pause until the next one.
func (b *Backoff) Next() time.Duration {
	b.last = min(max(2*b.last, b.Min), b.Max)
	if b.Jitter {
		b.last -= rand.N(b.last / 2)
	}

	return b.last
}

// Reset starts again at Min.
func (b *Backoff) Reset() { b.last = 0 }

// Tracker lists a loop among the peer's jobs until ctx ends. The loop passes each run to record, which
// returns its error.
type Tracker func(ctx context.Context, name string) (record func(run func() error) error)

// Track calls t. A nil Tracker lists nothing.
func (t Tracker) Track(ctx context.Context, name string) (record func(run func() error) error) {
	if t == nil {
		return func(run func() error) error { return run() }
	}

	return t(ctx, name)
}

// TrySend sends v unless that would block.
func TrySend[T any](c chan<- T, v T) {
	select {
	case c <- v:
	default:
	}
}

// SendLatest replaces the value in a channel of capacity 1. It allows one sender at a time.
func SendLatest[T any](c chan T, v T) {
	select {
	case <-c:
	default:
	}
	c <- v
}

// Retry calls try until it succeeds, declines a retry or ctx ends. If ctx interrupts an attempt,
// Retry returns the previous error, which says more than the cancellation.
func Retry(ctx context.Context, pause time.Duration, try func() (retry bool, err error)) error {
	var last error
	for {
		retry, err := try()
		if err == nil || !retry {
			return err
		}
		if last == nil || ctx.Err() == nil {
			last = err
		}
		if !Sleep(ctx, pause) {
			return last
		}
	}
}

// FanOut calls f for all items concurrently and yields the results as they arrive. If the caller
// stops early, the remaining calls finish in the background.
func FanOut[T, K, V any](items []T, f func(T) (K, V)) iter.Seq2[K, V] {
	type result struct {
		key   K
		value V
	}
	return func(yield func(K, V) bool) {
		results := make(chan result, len(items))
		for _, item := range items {
			go func() {
				key, value := f(item)
				results <- result{key, value}
			}()
		}
		for range items {
			if r := <-results; !yield(r.key, r.value) {
				return
			}
		}
	}
}

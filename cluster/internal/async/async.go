// Package async has the concurrency helpers that the cluster's packages share.
package async

import (
	"context"
	"iter"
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

// TrySend sends v unless that would block.
func TrySend[T any](c chan<- T, v T) {
	select {
	case c <- v:
	default:
	}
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

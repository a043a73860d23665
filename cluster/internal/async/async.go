// Package async has the concurrency helpers that the cluster's packages share.
package async

import (
	"iter"
	"time"
)

// UntilNext returns the time until the next multiple of an interval, at which other periodic work wakes
// the process too.
func UntilNext(interval time.Duration) time.Duration {
	return interval - time.Duration(time.Now().UnixNano())%interval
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

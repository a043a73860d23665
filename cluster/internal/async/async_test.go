package async

import (
	"context"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestRetryStopsOnSuccessOrPermanentError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, want := range []error{nil, io.ErrClosedPipe} {
			start := time.Now()
			attempts := 0
			err := Retry(t.Context(), time.Second, func() (bool, error) {
				attempts++
				if attempts < 3 {
					return true, io.EOF
				}
				return want == nil, want
			})
			if took := time.Since(start); !errors.Is(err, want) || took != 2*time.Second {
				t.Errorf("Retry = %v after %s; want %v after 2s", err, took, want)
			}
		}
	})
}

func TestRetryReportsTheErrorBeforeCancellation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		attempts := 0
		err := Retry(ctx, time.Second, func() (bool, error) {
			attempts++
			if attempts == 1 {
				return true, io.EOF
			}
			cancel()
			return true, ctx.Err()
		})
		if !errors.Is(err, io.EOF) {
			t.Errorf("Retry = %v; want EOF", err)
		}
	})
}

// The bubble also fails if the abandoned call never finishes.
func TestFanOutYieldsInOrderOfArrival(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got []time.Duration
		for d := range FanOut([]time.Duration{3, 1, 2}, func(d time.Duration) (time.Duration, bool) {
			return d, Sleep(t.Context(), d)
		}) {
			got = append(got, d)
			if len(got) == 2 {
				break
			}
		}
		if !slices.Equal(got, []time.Duration{1, 2}) {
			t.Errorf("results = %v; want the two fastest", got)
		}
		time.Sleep(time.Second)
	})
}

func TestBackoffGrowsToItsLimit(t *testing.T) {
	const limit = 2 * time.Second
	backoff := Backoff{Min: limit / 40, Max: limit, Jitter: true}

	var pause time.Duration
	for range 1000 {
		next := backoff.Next()
		if next <= 0 || next < min(pause, limit/2) || next > min(max(2*pause, limit/40), limit) {
			t.Fatalf("pause after %s = %s; want up to twice as long", pause, next)
		}
		pause = next
	}
	if pause < limit/2 {
		t.Errorf("pause in the end = %s; want more than %s", pause, limit/2)
	}
}

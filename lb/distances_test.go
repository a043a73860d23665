package lb

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestDistancesKeepTheShortestRecentSample(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var next, calls, changes atomic.Int64
		d := NewDistances(func(_ context.Context, endpoint string) (time.Duration, error) {
			if endpoint != "a" {
				return 0, errors.New("refused")
			}
			calls.Add(1)
			return time.Duration(next.Load()) * time.Millisecond, nil
		}, func() { changes.Add(1) })
		track := func(ms int64, length time.Duration, endpoints ...string) {
			next.Store(ms)
			for range length / time.Second {
				var running sync.WaitGroup
				d.Track(t.Context(), &running, endpoints)
				running.Wait()
				time.Sleep(time.Second)
			}
		}
		expect := func(what string, ms, wantCalls int64) {
			t.Helper()
			if got := d.To("a").Milliseconds(); got != ms || calls.Load() != wantCalls || d.To("dead") != 0 {
				t.Errorf("%s: %d ms after %d calls; want %d after %d", what, got, calls.Load(), ms, wantCalls)
			}
		}
		track(200, time.Minute, "a")
		expect("the only endpoint", 0, 0)
		track(200, time.Second, "a", "dead")
		expect("the first sample", 200, 1)
		track(100, time.Minute, "a", "dead")
		expect("the second sample", 100, 2)
		track(900, sampleInterval, "a", "dead")
		expect("one slow sample", 100, 3)
		track(300, 2*sampleInterval, "a", "dead")
		expect("a longer path", 300, 5)
		track(300, time.Second, "dead")
		expect("a forgotten endpoint", 0, 5)
		if changes.Load() != 1 {
			t.Errorf("%d changes; want one for the first sample", changes.Load())
		}
	})
}

package lb_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
)

func TestAlignedTickersFireTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, later := range []time.Duration{0, 130 * time.Millisecond, 499 * time.Millisecond} {
			time.Sleep(later)
			ticker := lb.NewAlignedTicker(500 * time.Millisecond)
			defer ticker.Stop()
			for i := range 4 {
				<-ticker.C
				if since := time.Duration(time.Now().UnixNano()) % (500 * time.Millisecond); i > 0 && since != 0 {
					t.Errorf("started %v later, tick %d comes %v off the boundary", later, i, since)
				}
			}
		}
	})
}

// A test under synctest starts on a boundary. Many tickers give a race with the first tick its chance.
func TestTickerThatStartsOnABoundaryKeepsItsFirstTick(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var running sync.WaitGroup
		for range 2000 {
			running.Go(func() {
				started := time.Now()
				ticker := lb.NewAlignedTicker(time.Second)
				defer ticker.Stop()
				if took := (<-ticker.C).Sub(started); took != time.Second {
					t.Errorf("the first tick comes after %s; want 1s", took)
				}
			})
		}
		running.Wait()
	})
}

package freeze

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// frozen is a detector whose clock can jump, as it seems to a process that has stood still.
type frozen struct {
	detector

	jumped  atomic.Int64 // a time.Duration
	reviews atomic.Int32
}

// startFrozen watches with a review that calls during.
func startFrozen(t *testing.T, during func(*frozen)) *frozen {
	t.Helper()

	f := &frozen{}
	f.now = func() time.Time { return time.Now().Add(time.Duration(f.jumped.Load())) }

	go f.watch(t.Context(), func(time.Duration) {
		during(f)
		f.reviews.Add(1)
	})
	time.Sleep(time.Minute)
	synctest.Wait()

	return f
}

func TestOnlyAFreezeCausesAReview(t *testing.T) {
	for freeze, want := range map[time.Duration]int32{0: 0, time.Second: 0, 2500 * time.Millisecond: 1, time.Hour: 1} {
		for _, idle := range []time.Duration{0, time.Minute} {
			synctest.Test(t, func(t *testing.T) {
				f := startFrozen(t, func(*frozen) {})

				f.jumped.Add(int64(freeze))
				time.Sleep(idle)
				f.await()
				f.await()

				if got := f.reviews.Load(); got != want {
					t.Errorf("%d reviews for a freeze of %v, %v ago; want %d", got, freeze, idle, want)
				}
			})
		}
	}
}

func TestNoReaderPassesDuringAReview(t *testing.T) {
	const readers = 8

	var hasReviewed atomic.Bool
	var jumped atomic.Int64

	d := &detector{now: func() time.Time { return time.Unix(jumped.Load(), 0) }}
	d.add(new(Review(func(time.Duration) {
		time.Sleep(10 * time.Millisecond) // lets the others come
		hasReviewed.Store(true)
	})))
	jumped.Add(60)

	passed := make(chan bool)
	for range readers {
		go func() {
			d.await()
			passed <- hasReviewed.Load()
		}()
	}

	for range readers {
		if !<-passed {
			t.Error("a reader has passed before the end of the review")
		}
	}
}

func TestFreezeDuringAReviewCausesAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFrozen(t, func(f *frozen) {
			time.Sleep(10 * time.Second) // a slow review is no freeze

			if f.reviews.Load() == 0 {
				f.jumped.Add(int64(time.Minute))
			}
		})

		f.jumped.Add(int64(time.Minute))
		f.await()

		if got := f.reviews.Load(); got != 2 {
			t.Errorf("%d reviews; want 2", got)
		}
	})
}

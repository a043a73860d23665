package async

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb/jobs"
)

// The bubble also fails if the abandoned call never finishes.
func TestFanOutYieldsInOrderOfArrival(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got []time.Duration
		for d := range FanOut([]time.Duration{3, 1, 2}, func(d time.Duration) (time.Duration, bool) {
			return d, jobs.Sleep(t.Context(), d)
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

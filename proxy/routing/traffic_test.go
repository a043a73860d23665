package routing_test

import (
	"testing"
	"testing/synctest"
	"time"

	"srsx/proxy/routing"
)

func TestTrafficIsWhatPassedSinceTheLastLook(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := routing.New(newFake(), routing.Config{})
		req := request()
		req.Shared = true
		s, err := r.Open(t.Context(), req)
		if err != nil {
			t.Fatal(err)
		}
		for _, step := range []struct {
			bytes int64
			after time.Duration
			want  int64
		}{
			{4000, 2 * time.Second, 2000}, // since the session began
			{0, 4 * time.Second, 0},
			{4000, 500 * time.Millisecond, 0}, // too soon: the former answer
			{0, 3500 * time.Millisecond, 1000},
		} {
			s.Count(0, step.bytes)
			time.Sleep(step.after) // of the bubble
			got := r.Traffic()
			if len(got) != 1 || got[0].Stream != req.Stream || got[0].Sessions != 1 || got[0].In != 0 || got[0].Out != step.want {
				t.Errorf("%d bytes, after %s: %+v; want %d a second out", step.bytes, step.after, got, step.want)
			}
		}
		s.End(nil)
		time.Sleep(time.Second)
		if got := r.Traffic(); len(got) != 0 {
			t.Errorf("after the end: %+v; want nothing", got)
		}
	})
}

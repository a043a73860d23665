package sessions_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/proxy/session/sessions"
)

func TestTrafficIsTheMeanSinceTheLastCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := sessions.NewTable(prometheus.NewRegistry())
		s := add(t, table, "cam")
		for _, step := range []struct {
			bytes int64
			after time.Duration
			want  int64
		}{
			{4000, 2 * time.Second, 2000}, // since the session began
			{0, 4 * time.Second, 0},
			{4000, 500 * time.Millisecond, 0}, // too soon: the previous result
			{0, 3500 * time.Millisecond, 1000},
		} {
			s.Count(0, step.bytes)
			time.Sleep(step.after)
			got := table.Traffic()
			if len(got) != 1 || got[0].Stream != s.Request.Stream || got[0].Sessions != 1 || got[0].In != 0 || got[0].Out != step.want {
				t.Errorf("%d bytes, after %s: %+v; want %d a second out", step.bytes, step.after, got, step.want)
			}
		}
		table.Remove(s)
		time.Sleep(time.Second)
		if got := table.Traffic(); len(got) != 0 {
			t.Errorf("after the end: %+v; want nothing", got)
		}
	})
}

func TestPullIsNoIngest(t *testing.T) {
	table, pull := onA(t, "pull")
	start := time.Now()
	pull.Started = start
	table.Sample(start)
	pull.Count(1e9, 0)
	table.Sample(start.Add(sessions.HistoryStep))

	if table.Traffic()[0].In != 0 || table.Rates()[0].In != 0 {
		t.Errorf("traffic %+v, history %+v; want no bytes in", table.Traffic(), table.Rates())
	}
}

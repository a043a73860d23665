package replicated

import (
	"testing"
	"time"

	"srsx/lb"
)

// A slow reply makes its heartbeats look newer than they are.
func TestSlowReplyDoesNotHideNewerHeartbeat(t *testing.T) {
	s := newHeartbeats()
	load := func(cpu float64) *lb.Load { return &lb.Load{CPUPercent: cpu} }
	requireLoad := func(want float64) {
		t.Helper()
		if got := s.of("x").load; got == nil || got.CPUPercent != want {
			t.Errorf("the load is %+v; want %v %%", got, want)
		}
	}
	s.merge(map[lb.OriginID]beat{"x": {0, load(1)}})
	s.merge(map[lb.OriginID]beat{"x": {time.Second, load(2)}})
	requireLoad(2)
	s.record(lb.Registration{Origin: lb.Origin{ID: "x"}, Load: load(3)})
	s.merge(map[lb.OriginID]beat{"x": {0, load(2)}}) // reply to an earlier report
	requireLoad(3)
}

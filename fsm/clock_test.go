package fsm

import (
	"testing"
	"time"
)

func TestPaceAdvancesWhenClocksJump(t *testing.T) {
	start := time.UnixMilli(1_700_000_000_000)
	for name, c := range map[string]struct {
		agreed, set time.Duration // offsets from true time: of the state machine, and of the clock after 1 s
		low, high   time.Duration // bounds on state machine time elapsed in the next 20 s
	}{
		"right":                                {0, 0, 20 * time.Second, 20 * time.Second},
		"set back":                             {0, -time.Hour, 19 * time.Second, 19 * time.Second},
		"set forward":                          {0, time.Hour, 21 * time.Second, 21 * time.Second},
		"right, after a leader that was ahead": {time.Hour, 0, 19 * time.Second, 19 * time.Second},
	} {
		s := NewState()
		s.Apply(1, start.Add(c.agreed))
		var p LogClock
		pass := func(from, to, wrong time.Duration) {
			for up := from; up <= to; up += 100 * time.Millisecond {
				s.Apply(s.Index()+1, p.Now(s.Now(), start.Add(up+wrong), up))
			}
		}
		pass(0, time.Second, 0)
		before := s.Now()
		pass(time.Second, 21*time.Second, c.set)
		if passed := s.Now().Sub(before); passed < c.low-time.Second || passed > c.high+time.Second {
			t.Errorf("clock %s: %v have passed in 20s; want %v to %v", name, passed, c.low, c.high)
		}
		pass(21*time.Second, 21*time.Hour, c.set)
		if want := start.Add(21*time.Hour + c.set); s.Now().Sub(want).Abs() > 100*time.Millisecond {
			t.Errorf("clock %s: it is %v in the end; want %v", name, s.Now(), want)
		}
	}
}

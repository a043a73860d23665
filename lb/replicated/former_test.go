package replicated

import (
	"strconv"
	"testing"
	"time"

	"srsx/lb"
)

func TestFormerHoldersLastAnHourAndThenGo(t *testing.T) {
	var f formerHolders
	start := time.Unix(1e9, 0)
	for minute := range 600 {
		now := start.Add(time.Duration(minute) * time.Minute)
		f.add(lb.Stream{Name: strconv.Itoa(minute)}, "a", now)
		f.add(lb.Stream{Name: strconv.Itoa(minute)}, "a", now)
		peers, complete := f.after(lb.Stream{Name: strconv.Itoa(max(minute-60, 0))}, now.Add(-time.Hour))
		if len(peers) != 1 || !complete {
			t.Fatalf("minute %d: the holders of an hour ago are %q, %t; want one", minute, peers, complete)
		}
		if n := len(f.recent) + len(f.older); n > 125 {
			t.Fatalf("minute %d: %d streams are kept; want two hours of them", minute, n)
		}
	}
}

func TestFormerHoldersAreIncompleteBeyondTheirLimit(t *testing.T) {
	var f formerHolders
	now := time.Unix(1e9, 0)
	for i := range 2*maxFormerStreams + 1 {
		now = now.Add(time.Millisecond)
		f.add(lb.Stream{Name: strconv.Itoa(i)}, "a", now)
	}
	if n := len(f.recent) + len(f.older); n > 2*maxFormerStreams {
		t.Errorf("%d streams are kept", n)
	}
	for within, want := range map[time.Duration]bool{time.Minute: true, time.Hour: false} {
		if _, complete := f.after(lb.Stream{Name: "0"}, now.Add(-within)); complete != want {
			t.Errorf("within %v: complete = %t; want %t", within, complete, want)
		}
	}
}

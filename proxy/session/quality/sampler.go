package quality

import (
	"context"
	"time"
)

// sampler steps a monitor at each full second, and measures how late this peer's timers are.
type sampler struct {
	monitor *Monitor
	last    time.Time     // of the last step
	dropped uint32        // datagrams, as of the last step
	due     time.Time     // of the next wake-up
	late    time.Duration // the most that a wake-up was late since the last step
}

// next returns the time until the next wake-up. While there are streams it plans several for each step, since
// a peer that is stopped for a part of each second may still run at the full second.
func (s *sampler) next() time.Duration {
	const nap = time.Second / 4

	s.monitor.mu.Lock()
	hasStreams := len(s.monitor.streams) > 0
	s.monitor.mu.Unlock()

	s.due = nextSecond(s.last)
	if hasStreams {
		laterNaps := max(time.Until(s.due)-time.Millisecond, 0).Truncate(nap)
		s.due = s.due.Add(-laterNaps)
	}

	return time.Until(s.due)
}

func (s *sampler) wake(ctx context.Context) {
	now := time.Now()
	s.late = max(s.late, now.Sub(s.due))
	if now.Before(nextSecond(s.last)) {
		return
	}

	dropped := s.monitor.config.DroppedDatagrams()
	s.monitor.step(ctx, moment{now: now, elapsed: now.Sub(s.last), late: s.late, dropped: growth(s.dropped, dropped)})

	s.last = now
	s.dropped = dropped
	s.late = 0
}

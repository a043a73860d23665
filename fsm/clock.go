package fsm

import "time"

// LogClock is the clock that stamps log entries. Expiry needs a time that always advances, but wall
// clocks jump and differ between peers. LogClock therefore advances with the proposer's uptime and
// slews towards its wall clock: at half speed while ahead, at 1.5 times while behind. The zero
// value is ready to use. It is not safe for concurrent use.
type LogClock struct {
	now time.Time
	up  time.Duration // uptime at the last call
}

// Now returns the time for an entry, given the state machine's time, the wall clock and the uptime.
// Call it at least once a second, since the time between calls limits each correction.
func (p *LogClock) Now(agreed, clock time.Time, up time.Duration) time.Time {
	clock = clock.Round(0) // strip the monotonic reading
	if p.now.IsZero() {
		p.now = clock
		p.up = up
	}
	passed := up - p.up
	p.now = p.now.Add(passed)
	p.up = up
	p.now = p.now.Add(min(max(clock.Sub(p.now), -passed/2), passed/2))
	if agreed.After(p.now) {
		p.now = agreed
	}
	return p.now
}

package fsm

import "time"

// slewDivisor bounds a correction to a twentieth of the time that has passed. A timeout in the log's
// time is then off by 5 % at most.
const slewDivisor = 20

// LogClock is the clock that stamps log entries. Expiry needs a time that always advances, but wall
// clocks jump and differ between peers. LogClock therefore advances with the proposer's uptime and
// slews towards its wall clock. The two can be hours apart, so never compare a time of the state with
// time.Now. The zero value is ready to use. It is not safe for concurrent use.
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
	p.now = p.now.Add(min(max(clock.Sub(p.now), -passed/slewDivisor), passed/slewDivisor))
	if agreed.After(p.now) {
		p.now = agreed
	}
	return p.now
}

// Set makes the clock continue from a time that it should have shown at the given uptime.
func (p *LogClock) Set(now time.Time, up time.Duration) { *p = LogClock{now, up} }

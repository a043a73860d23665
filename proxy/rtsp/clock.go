package rtsp

import "time"

// clockWindow is how long a packet counts for a [clock], at least.
const clockWindow = time.Second

// clock relates a track's timestamps to this peer's time. It follows the recent packet with the least delay.
type clock struct {
	best, recent sample // of this window and the last, and of this one alone
	windowEnds   time.Time
}

type sample struct {
	stamp uint32
	at    time.Time
}

// stampAt returns the timestamp that is due at a time. rate is in Hz.
func (s sample) stampAt(now time.Time, rate int) uint32 {
	return s.stamp + uint32(now.Sub(s.at).Microseconds()*int64(rate)/1e6)
}

func (c *clock) note(stamp uint32, now time.Time, rate int) {
	if now.After(c.windowEnds) {
		c.best = c.recent
		c.recent = sample{}
		c.windowEnds = now.Add(clockWindow)
	}

	for _, s := range [...]*sample{&c.best, &c.recent} {
		if s.at.IsZero() || isAfter(stamp, s.stampAt(now, rate)) {
			*s = sample{stamp, now}
		}
	}
}

// isAfter compares timestamps that may wrap around.
func isAfter(a, b uint32) bool { return int32(a-b) > 0 }

package lb

import "time"

// NewAlignedTicker ticks at the multiples of d since the Unix epoch. Periodic loops
// then wake an idle process together, and wakeups dominate its CPU use.
func NewAlignedTicker(d time.Duration) *time.Ticker {
	ticker := time.NewTicker(d)
	offset := time.Duration(time.Now().UnixNano()) % d
	if offset == 0 { // a reset at the instant of the first tick might cancel that tick
		return ticker
	}
	// If this restarts a stopped ticker, the garbage collector still frees it.
	time.AfterFunc(d-offset, func() { ticker.Reset(d) })
	return ticker
}

package lb

import "time"

// NewAlignedTicker ticks at the multiples of d since the Unix epoch. Periodic loops
// then wake an idle process together, and wakeups dominate its CPU use.
func NewAlignedTicker(d time.Duration) *time.Ticker {
	ticker := time.NewTicker(d)
	// If this restarts a stopped ticker, the garbage collector still frees it.
	time.AfterFunc(d-time.Duration(time.Now().UnixNano())%d, func() { ticker.Reset(d) })
	return ticker
}

// Package ticks forwards to lb.
package ticks

import (
	"time"

	"srsx/lb"
)

// Every is lb.NewAlignedTicker.
func Every(d time.Duration) *time.Ticker { return lb.NewAlignedTicker(d) }

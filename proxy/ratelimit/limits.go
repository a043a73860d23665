package ratelimit

import (
	"cmp"
	"net/netip"
	"time"
)

// Limits bounds the sessions of this peer. Zero means the default, a negative value no limit.
type Limits struct {
	Sessions          int // at once; default 100000
	SessionsPerClient int // at once; default 10000: a NAT may hide many viewers

	// New sessions each second, with bursts of five seconds' worth.
	SessionRate          float64 // default 5000
	SessionRatePerClient float64 // default 500

	// New placements each second, with bursts of ten seconds' worth. Each costs a log entry.
	PlacementRate          float64 // default 1000
	PlacementRatePerClient float64 // default 200: a studio behind NAT reconnects at once

	Exempt func(netip.Addr) bool // see Config
}

// MaxSessions returns the limit on open sessions; negative: none.
func (l Limits) MaxSessions() int { return l.sessionConfig().Open.Max }

// ForSessions returns a new limiter for sessions.
func (l Limits) ForSessions() *Limiter { return New(l.sessionConfig()) }

// Apply gives the limits to limiters from ForSessions and ForPlacements.
func (l Limits) Apply(sessions, placements *Limiter) {
	sessions.Configure(l.sessionConfig())
	placements.Configure(l.placementConfig())
}

func (l Limits) sessionConfig() Config {
	return Config{
		Open:          Limit[int]{"sessions", cmp.Or(l.Sessions, 100_000)},
		OpenPerClient: Limit[int]{"sessions per address", cmp.Or(l.SessionsPerClient, 10_000)},
		Rate:          Limit[float64]{"rate of sessions", cmp.Or(l.SessionRate, 5000)},
		RatePerClient: Limit[float64]{"rate of sessions per address", cmp.Or(l.SessionRatePerClient, 500)},
		Burst:         5 * time.Second,
		Exempt:        l.Exempt,
	}
}

// ForPlacements returns a new limiter for placements. It has only rates: use [Limiter.Wait].
func (l Limits) ForPlacements() *Limiter { return New(l.placementConfig()) }

func (l Limits) placementConfig() Config {
	return Config{
		Rate:          Limit[float64]{"rate of new streams", cmp.Or(l.PlacementRate, 1000)},
		RatePerClient: Limit[float64]{"rate of new streams per address", cmp.Or(l.PlacementRatePerClient, 200)},
		Burst:         10 * time.Second,
		Exempt:        l.Exempt,
	}
}

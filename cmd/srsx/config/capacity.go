package config

import (
	"cmp"

	"srsx/fsm"
)

const bytesPerMegabit = 1e6 / 8

// EdgeLimits returns the sessions, and the bytes a second, at which this edge is full. 0 means no limit.
func (c *Config) EdgeLimits() (sessions int, bandwidth int64) {
	for _, limit := range []int{c.Limits.Clients().MaxSessions(), cmp.Or(c.Limits.Connections, defaultMaxConnections)} {
		if limit > 0 {
			sessions = min(limit, cmp.Or(sessions, limit))
		}
	}

	return sessions, int64(c.EdgeMaxMbps) * bytesPerMegabit
}

// originLimits returns what the origins can carry, as far as it is configured.
func (c *Config) originLimits() fsm.Limits {
	limits := fsm.Limits{Default: fsm.Usage{
		Connections: float64(c.OriginMaxConnections), Bandwidth: float64(c.OriginMaxMbps) * bytesPerMegabit,
	}}
	for _, o := range c.Origins {
		if o.MaxConnections == 0 && o.MaxMbps == 0 {
			continue
		}
		if limits.ByOrigin == nil {
			limits.ByOrigin = make(map[string]fsm.Usage)
		}
		limits.ByOrigin[o.ID] = fsm.Usage{Connections: float64(o.MaxConnections), Bandwidth: float64(o.MaxMbps) * bytesPerMegabit}
	}
	return limits
}

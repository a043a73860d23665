package config

import "srsx/fsm"

// originLimits returns what the origins can carry, as far as it is configured.
func (c *Config) originLimits() fsm.Limits {
	const bytesPerMegabit = 1e6 / 8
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

package rtsp

import "time"

// WithLongStandby makes a server treat each player as one that has waited for long before PLAY.
func (c Config) WithLongStandby() Config {
	c.freshFor = time.Nanosecond
	return c
}

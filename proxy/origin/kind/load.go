package kind

import (
	"time"

	"srsx/lb"
)

// ForBalancer returns the load as the balancer takes it, with the current time.
func (l Load) ForBalancer() lb.Load {
	percent := func(share float64) float64 { return 100 * min(max(share, 0), 1) }
	return lb.Load{
		CPUPercent: percent(l.CPU), HostCPUPercent: percent(l.HostCPU), SendBytes: l.SentBytes, At: time.Now(),
		Connections: max(l.Connections, 0), DefaultMaxConnections: l.DefaultMaxConnections,
	}
}

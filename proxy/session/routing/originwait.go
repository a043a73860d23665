package routing

import (
	"time"

	"srsx/lb"
)

// OriginWait returns for how long an origin has left this peer's health checks without an answer.
func (r *Router) OriginWait(o *lb.Origin) time.Duration { return r.health.Wait(o) }

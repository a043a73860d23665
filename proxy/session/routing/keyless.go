package routing

import (
	"context"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/session/identify"
)

// keylessJob keeps the viewers of an open show out of the private one that follows. SRS keeps its players connected
// from one publication to the next.
func (r *Router) keylessJob() jobs.Job {
	end := func(context.Context) {
		cutoffs := make(map[lb.Stream]time.Time)
		for _, stream := range r.KeylessStreams() {
			cutoffs[stream] = r.KeylessCutoff(stream)
		}

		r.EndKeyless(cutoffs)
	}

	return jobs.Job{
		Name: "sessions.keyless", AtStart: true, Watch: r.config.Shows.Changed, Every: keylessInterval, Pause: revokeInterval,
		Do: jobs.Func(end),
	}
}

// KeylessCutoff returns the time before which a viewer must have shown a key to stay. It is zero unless playing is
// locked. A viewer that came before the lock stays until the show that it has joined is over.
func (r *Router) KeylessCutoff(stream lb.Stream) time.Time {
	_, isLocked := r.config.Access.Keys().Lock(identify.Canonical(stream), false)

	switch {
	case !isLocked:
		return time.Time{}
	case r.gate.isPublished(stream):
		return r.config.Shows.Latest(stream).Began
	default:
		return time.Now()
	}
}

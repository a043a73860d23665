package routing

import (
	"time"

	"srsx/lb"
	"srsx/proxy/session/identify"
)

// endKeyless disconnects the viewers that came before a lock, as soon as their show is over. It needs no identity of
// that show, so it also works beside earlier releases.
func (r *Router) endKeyless() {
	cutoffs := make(map[lb.Stream]time.Time)
	for _, stream := range r.KeylessStreams() {
		cutoffs[stream] = r.KeylessCutoff(stream)
	}

	r.EndKeyless(cutoffs)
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

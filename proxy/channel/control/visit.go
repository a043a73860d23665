package control

import (
	"time"

	"srsx/lb"
	"srsx/proxy/channel/channelview"
)

// visit is a [channelview.Visit] on this peer's clock.
type visit struct {
	id    int64
	since time.Time // when it was first known to be on air; zero: not yet
}

func (v visit) now() channelview.Visit {
	if v.since.IsZero() {
		return channelview.Visit{ID: v.id}
	}
	return channelview.Visit{ID: v.id, OnAir: time.Since(v.since)}
}

// Visit returns the visit that the last viewer at this peer has started or joined. It is zero for a stream
// that is no channel on demand.
func (c *Controller) Visit(name lb.Stream) channelview.Visit {
	if !c.IsOnDemand(name) {
		return channelview.Visit{}
	}
	return c.viewers.sightingOf(name).visit.now()
}

// noteVisit keeps what the channel's peer has said. A peer that has taken over knows no visit.
func (v *viewers) noteVisit(name lb.Stream, told channelview.Visit) {
	if told.ID == 0 {
		return
	}

	v.mu.Lock()
	defer v.mu.Unlock()

	s := v.seen[name]
	s.visit = visit{id: told.ID}
	if told.OnAir > 0 {
		s.visit.since = time.Now().Add(-told.OnAir)
	}
	v.seen[name] = s
}

// beginVisit starts a visit if a channel on demand has no viewers.
func (r *runs) beginVisit(name lb.Stream) {
	isOnDemand := r.catalog.now().isOnDemand(name)

	r.mu.Lock()
	defer r.mu.Unlock()

	if isOnDemand && r.wanted[name].IsZero() && r.visits[name].id == 0 {
		r.visits[name] = visit{id: time.Now().UnixNano()}
	}
}

// addVisit completes the answer to a waiting viewer, and notes when the visit has come on air.
func (r *runs) addVisit(name lb.Stream, a *startAnswer) {
	r.mu.Lock()
	defer r.mu.Unlock()

	v, isKnown := r.visits[name]
	if isKnown && a.Published && v.since.IsZero() {
		v.since = time.Now()
		r.visits[name] = v
	}
	a.Visit = v.now()
}

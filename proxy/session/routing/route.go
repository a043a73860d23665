package routing

import (
	"errors"
	"slices"
	"sync"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/sessions"
)

// route compares a session's lease with its stream's placement. Sessions and mirrors share it.
type route struct {
	sessions.Entry
	connector *connector

	mu        sync.Mutex // guards the fields below, and those that session says
	recovered time.Time  // last successful Recover
	movedFrom uint64     // generation of the lease that a move without an overlap has ended
	stranded  stranding
	seats     []lb.OriginID
}

// connected returns the earliest time at which the current upstream can have connected.
func (r *route) connected() time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.recovered.IsZero() {
		return r.Started
	}
	return r.recovered
}

// Targets implements [proxy.Follower].
func (r *route) Targets() proxy.Targets {
	lease, _ := r.Lease()
	own := proxy.Target{Origin: lease.Origin, Role: proxy.Live}
	p, primary, placed := r.connector.Balancer().Lookup(r.Request.Stream)
	switch {
	case r.Request.Shared:
		return proxy.Targets{own}
	case !placed || !covers(&p, &lease):
		superseded := placed && r.isSuperseded(&p, &lease)
		if superseded || r.isLost(&own.Origin) {
			return nil
		}
		return proxy.Targets{own}
	case len(p.Copies) == 0 && primary.ID == own.Origin.ID && !r.isLost(&own.Origin): // the usual case
		return proxy.Targets{own}
	}
	all := r.connector.originsOf(&p, primary)
	for i := range all {
		if all[i].Origin.ID == own.Origin.ID {
			all[i].Origin = own.Origin // the incarnation that the session is connected to
		}
	}
	all = slices.DeleteFunc(all, func(t proxy.Target) bool { return r.isLost(&t.Origin) })
	if r.Request.Publish {
		return all
	}
	role := all.Role(own.Origin.ID)
	next, found := r.pickLive(all, own.Origin.ID)
	hasBetterCopy := found && r.Request.Movable && r.connector.isFailing(&own.Origin)
	hasLostFeed := role == proxy.Joining && r.Request.Movable // it was live when the player came
	switch {
	case role == proxy.Gone, hasBetterCopy:
		return nil
	case found && (role == proxy.Leaving || hasLostFeed):
		return proxy.Targets{{Origin: own.Origin, Role: proxy.Leaving}, {Origin: next, Role: proxy.Joining}}
	default:
		return proxy.Targets{own}
	}
}

// covers reports whether a lease belongs to a placement. Sessions adopt a new placement on their origin.
func covers(p *lb.Placement, l *lb.Lease) bool {
	return p.Generation == l.Placement.Generation || p.StateOn(l.Origin.ID) != lb.Absent
}

// isLost needs both the balancer and this peer's own check, so that bookkeeping never cuts media.
func (r *route) isLost(o *lb.Origin) bool {
	if r.isShutOut(o) {
		return true
	}
	failing, failedAt := r.connector.health.Status(o)
	if failedAt.IsZero() {
		return false
	}
	now, known := r.connector.Balancer().Origin(o.ID)
	declaredDown := !known || now.State == lb.Down
	dead := failing && declaredDown
	restarted := now.Incarnation != o.Incarnation && failedAt.After(r.connected())
	return dead || restarted || (declaredDown && r.connector.isReplaced(o))
}

// isReplaced reports whether an origin has just failed, and its address now has another id. A session
// that has returned to it quickly is then connected to the new origin under the old id.
func (c *connector) isReplaced(o *lb.Origin) bool {
	if _, failedAt := c.health.Status(o); failedAt.IsZero() {
		return false
	}

	return slices.ContainsFunc(c.Balancer().Origins(), func(other lb.OriginStatus) bool {
		return other.ID != o.ID && other.IsSameServer(o)
	})
}

// isSuperseded reports whether the session must follow a placement on another origin. Players go
// where the publisher is. A publisher goes where players wait, unless it can reclaim the stream.
func (r *route) isSuperseded(p *lb.Placement, l *lb.Lease) bool {
	if p.Generation < l.Placement.Generation {
		return false
	}
	if r.Request.Publish {
		return strands(p, l) && (r.connector.isFailing(&l.Origin) || !time.Now().Before(r.reclaimDeadline(p)))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return p.Publishing || r.movedFrom == l.Placement.Generation
}

// pickLive chooses a near, working live origin other than except. The choice is stable for a session.
func (r *route) pickLive(all proxy.Targets, except lb.OriginID) (lb.Origin, bool) {
	var live []int
	for i := range all {
		o := &all[i].Origin
		if all[i].Role != proxy.Live || o.ID == except {
			continue
		}
		works := o.State != lb.Down && !r.connector.isFailing(o)
		if works && len(o.Endpoints.Of(r.Request.Protocol)) > 0 {
			live = append(live, i)
		}
	}
	switch {
	case len(live) == 0:
		return lb.Origin{}, false
	case spreads(&r.Request):
		live = lb.Nearest(live, func(i int) time.Duration {
			o, _ := r.connector.Balancer().Origin(all[i].Origin.ID)
			return o.RoundTrip
		})
		return all[live[r.ID%uint64(len(live))]].Origin, true
	default:
		return all[live[0]].Origin, true
	}
}

// spreads reports whether a session may use any copy. HLS stays on the primary, because each
// origin cuts its own segments.
func spreads(req *proxy.Request) bool { return !req.Publish && req.Kind != "hls" && !req.Primary }

// endIfDisplaced cancels a session that an event ends, or that would have to move and cannot.
func (r *route) endIfDisplaced(event lb.Event) {
	lease, _ := r.Lease()
	reason := endReason(lease, event)
	if reason == nil && r.Request.Movable {
		return
	}
	if r.Request.Movable && errors.Is(reason, proxy.ErrRemoved) && r.connector.isReplaced(&lease.Origin) {
		return // it changes origins, as after a failure
	}
	if r.hasDisplaced(&lease) && (reason == nil || errors.Is(reason, proxy.ErrMoved)) {
		return
	}
	p, _, placed := r.connector.Balancer().Lookup(r.Request.Stream)
	survives := placed && p.Generation == lease.Placement.Generation
	goesOnElsewhere := r.Request.Movable && survives && p.StateOn(lease.Origin.ID) == lb.Absent
	offerSent := r.Request.Protocol == lb.RTC && time.Since(r.Started) > time.Second
	switch {
	case errors.Is(reason, proxy.ErrMoved) && r.Request.Movable && !r.Request.Publish:
		r.mu.Lock()
		r.movedFrom = lease.Placement.Generation
		r.mu.Unlock()
	case reason != nil && !goesOnElsewhere:
		r.Cancel(reason)
	case r.Request.Movable, r.Targets().Role(lease.Origin.ID) == proxy.Live:
	case survives && !r.connector.isFailing(&lease.Origin):
		r.Cancel(proxy.ErrMoved)
	case r.Bytes() > 0, offerSent:
		// Before media, Dial and Unreachable find another origin, but not for an offer that was sent.
		r.Cancel(proxy.ErrOriginLost)
	}
}

// originsOf lists the origins of a placement, the primary first.
func (c *connector) originsOf(p *lb.Placement, primary lb.Origin) proxy.Targets {
	all := proxy.Targets{{Origin: primary, Role: proxy.Live}}
	roles := [...]proxy.Role{lb.Joining: proxy.Joining, lb.Live: proxy.Live, lb.Leaving: proxy.Leaving}
	for _, further := range p.Copies {
		if o, known := c.Balancer().Origin(further.Origin); known {
			all = append(all, proxy.Target{Origin: o.Origin, Role: roles[further.State]})
		}
	}
	return all
}

func (c *connector) isFailing(o *lb.Origin) bool {
	failing, _ := c.health.Status(o)
	return failing
}

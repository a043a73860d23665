package routing

import (
	"slices"
	"sync"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/origin/health"
	"srsx/proxy/session/recovery"
	"srsx/proxy/session/sessions"
)

// route is a session's place in the fleet, of which package recovery gets snapshots. Sessions and mirrors share it.
type route struct {
	sessions.Entry
	connector *connector

	mu       sync.Mutex // guards the fields below, and those that session says
	memory   recovery.Memory
	seats    []lb.OriginID
	fallback lb.OriginID // see SetFallback
}

// look calls decide with a new snapshot, which is valid only during that call. It is the one place at which
// a session reads the clock and the placement for a decision.
func (r *route) look(decide func(*recovery.Snapshot)) {
	r.mu.Lock()
	defer r.mu.Unlock()

	s, isReused := r.connector.snapshots.Get().(*recovery.Snapshot)
	if !isReused {
		s = new(recovery.Snapshot)
	}
	defer r.connector.snapshots.Put(s)

	config := &r.connector.config
	stream := r.Request.Stream
	*s = recovery.Snapshot{
		Now: time.Now(), PlaceTimeout: config.PlaceTimeout, Grace: config.graceOf(stream), IsChannel: config.isChannel(stream),
		WaitsForUpstream: config.WaitsForUpstream, ID: r.ID, Request: &r.Request, Started: r.Started, Bytes: r.Bytes(), Memory: &r.memory,
		Copies: s.Copies[:0],
	}
	s.IsSilent = r.Request.Publish && s.Bytes > 0 && r.Silence(s.Now) >= sessions.MaxSilence
	s.Lease, s.Held = r.Lease()
	s.Own = r.describe(s.Lease.Origin)

	var primary lb.Origin
	s.Placement, primary, s.Placed = r.connector.Balancer().Lookup(stream)
	for _, t := range r.connector.originsOf(&s.Placement, primary) {
		o := r.describe(t.Origin)
		o.Role = t.Role
		s.Copies = append(s.Copies, o)
	}

	s.Observe()
	decide(s)
}

// describe adds what the balancer and this peer's checks know of an origin.
func (r *route) describe(origin lb.Origin) recovery.Origin {
	balancer := r.connector.Balancer()
	now, known := balancer.Origin(origin.ID)
	o := recovery.Origin{
		Origin: origin, IsKnown: known, IsDown: !known || now.State == lb.Down, IsUp: known && now.State == lb.Up,
		Current: now.Incarnation, RoundTrip: now.RoundTrip,
		HasMoved: !slices.Equal(now.Endpoints.Of(r.Request.Protocol), origin.Endpoints.Of(r.Request.Protocol)),
	}
	o.IsFailing, o.FailedAt = r.connector.health.Status(&origin)

	// A TCP port that takes no new client may still serve the old ones. One of SRT fails them all, as a hang does.
	if r.Request.Protocol == lb.SRT && r.connector.health.Trouble(health.KeyOf(&origin, lb.SRT), lb.Stream{}) >= health.Silent {
		o.IsFailing = true
	}

	o.HasMutePort = now.WhyDown.Has(lb.FaultSilentPort)
	o.IsMute = o.HasMutePort && now.WhyDown.Port == r.Request.Protocol

	// A session that came after a restart has seen no failure. Under the old id, it would count towards no limit.
	mayHaveNewID := !o.FailedAt.IsZero() || (known && !origin.Static && r.Request.Movable)
	if o.IsDown && mayHaveNewID {
		o.IsReplaced = slices.ContainsFunc(balancer.Origins(), func(other lb.OriginStatus) bool {
			return other.ID != origin.ID && other.State != lb.Down && other.IsSameServer(&origin)
		})
	}

	return o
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

// Targets implements [proxy.Follower].
func (r *route) Targets() (targets proxy.Targets) {
	if r.Request.Shared {
		return proxy.Targets{{Origin: r.Origin(), Role: proxy.Live}}
	}

	r.look(func(s *recovery.Snapshot) { targets = s.Targets() })

	return targets
}

// endIf cancels the session if a decision gives a reason.
func (r *route) endIf(decide func(*recovery.Snapshot) error) {
	if r.Request.Shared { // it follows the session that fetches its stream
		return
	}

	var reason error
	r.look(func(s *recovery.Snapshot) { reason = decide(s) })

	if reason != nil {
		r.Cancel(reason)
	}
}

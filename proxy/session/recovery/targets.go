package recovery

import (
	"time"

	"srsx/lb"
	"srsx/proxy"
)

// Targets returns the origins that the session should be connected to. Package failover opens and closes
// connections to match them. It gives up an origin that is missing here, which starts a recovery in [Lost].
func (s *Snapshot) Targets() proxy.Targets {
	own := proxy.Targets{{Origin: s.Own.Origin, Role: proxy.Live, IsFailing: s.Own.IsFailing && s.Request.Publish}}

	if !s.IsCovered() {
		if s.isSuperseded() || s.isLost(&s.Own) {
			return nil
		}

		return own
	}

	var all proxy.Targets
	for i := range s.Copies {
		o := &s.Copies[i]
		if o.ID == s.Own.ID {
			o = &s.Own // the run that the session is connected to
		}
		if !s.isLost(o) {
			all = append(all, proxy.Target{Origin: o.Origin, Role: s.Copies[i].Role, IsFailing: o.IsFailing})
		}
	}

	if s.Request.Publish {
		return all
	}

	role := all.Role(s.Own.ID)
	next, hasNext := s.OtherCopy(s.Own.ID)
	hasBetterCopy := hasNext && s.Request.Movable && s.Own.IsFailing
	if role == proxy.Gone || hasBetterCopy {
		return nil
	}

	hasLostFeed := role == proxy.Joining && s.Request.Movable // it was live when the player came
	if hasNext && (role == proxy.Leaving || hasLostFeed) {
		return proxy.Targets{{Origin: s.Own.Origin, Role: proxy.Leaving}, {Origin: next, Role: proxy.Joining}}
	}

	return own
}

// isLost needs both the balancer and this peer's own check, so that bookkeeping never cuts media.
func (s *Snapshot) isLost(o *Origin) bool {
	isStalled := s.Bytes == s.Memory.bytes && s.since(s.Memory.mediaAt) >= stallTime
	isAffected := (o.HasMutePort && isStalled) || (o.IsMute && s.Request.Kind.IsPolled())
	mustLeave := isAffected && !s.Request.Publish && s.Request.Movable

	// The session may be at the new run already. While that one hangs, a second connection would only add to its load.
	hasBetterRun := o.hasRestarted() && s.hasFailed(o) && (o.HasMoved || !o.IsFailing)

	return (o.IsFailing && o.IsDown) || hasBetterRun || o.IsReplaced || mustLeave
}

// isSuperseded reports whether the session must follow a placement on another origin. Players go
// where the publisher is. A publisher goes where players wait, unless it can reclaim the stream.
func (s *Snapshot) isSuperseded() bool {
	if s.Request.Publish {
		return s.isStranded() && (s.Own.IsFailing || s.Own.HasMutePort || !s.Now.Before(s.Memory.stranded.deadline))
	}

	return s.isOvertaken() && (s.Placement.Publishing || s.wasMoved())
}

// isOvertaken reports whether the stream has a newer placement, which lacks the session's origin. One that
// this peer has made alone yields to any other.
func (s *Snapshot) isOvertaken() bool {
	isNewer := s.Placement.Generation > s.Lease.Placement.Generation || s.Lease.Placement.Alone

	return s.Placed && !s.IsCovered() && isNewer
}

func (s *Snapshot) wasMoved() bool {
	return s.Memory.MovedFrom != 0 && s.Memory.MovedFrom == s.Lease.Placement.Generation
}

// OtherCopy chooses a near and working origin on which the stream is live. The choice is stable for a
// session. The lease covers all copies, so a change between them needs no leader.
func (s *Snapshot) OtherCopy(except lb.OriginID) (_ lb.Origin, found bool) {
	var live []*Origin
	for i := range s.Copies {
		o := &s.Copies[i]
		works := !o.IsDown && !o.IsFailing && len(o.Endpoints.Of(s.Request.Protocol)) > 0
		if works && o.Role == proxy.Live && o.ID != except {
			live = append(live, o)
		}
	}

	if len(live) == 0 || !s.Held || !s.IsCovered() {
		return lb.Origin{}, false
	}

	if !Spreads(s.Request) {
		return live[0].Origin, true
	}

	live = lb.Nearest(live, func(o *Origin) time.Duration { return o.RoundTrip })

	return live[s.ID%uint64(len(live))].Origin, true
}

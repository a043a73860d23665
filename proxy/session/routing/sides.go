package routing

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/transport/uplink"
)

// With Config.ServesAlone, both sides of a partition serve encoders. If two performers of a guarded stream ever met at
// one origin, as in a failover, the guests of one would get the other. Two rules keep them apart:
//
//   - While a member is silent, only a stream's last encoder can begin a show. Others can if the sides share no origin:
//     each origin runs on a member's host, and the host of each silent member is dark.
//   - The other side may have done the same. So guarded streams stay away from the origins on a dark host, until its
//     member answers again.
//
// A host is dark from the moment when it has not even refused a connection to its origin.

const sidesInterval = time.Second

var (
	errSharedOrigins = fmt.Errorf("%w: a missing peer may use the same origins, so only this stream's last encoder can publish; "+
		"bring that peer back, or remove it", proxy.ErrUnknownShow)
	errOtherSide = fmt.Errorf("%w: the origin's host has been cut off and its peer does not answer, so it may have another show",
		proxy.ErrUnknownShow)
)

// hostState is what a peer knows of a member's host.
type hostState int

const (
	unheard  hostState = iota // the member has not answered since this peer started, so its host may have been dark
	answered                  // at the last question
	silent
	dark
)

type memberHost struct {
	state hostState
	addr  netip.Addr // zero: unknown
}

func (h memberHost) runs(o *lb.Origin) bool { return h.addr.IsValid() && o.IP == h.addr.String() }

// memberHosts has those of all members by name, with this peer's. It does not change.
type memberHosts map[string]memberHost

func (all memberHosts) has(test func(memberHost) bool) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(all)), test)
}

func (r *Router) sidesJob() jobs.Job {
	review := func(ctx context.Context) { r.hosts.Store(new(r.lookAtHosts(ctx))) }

	return jobs.Job{Name: "sessions.sides", AtStart: true, Every: sidesInterval, Do: jobs.Func(review)}
}

// lookAtHosts asks all members. It takes fenceTimeout for that, and for each host that turns out to be dark.
func (r *Router) lookAtHosts(ctx context.Context) memberHosts {
	asking, cancel := context.WithTimeout(ctx, fenceTimeout)
	defer cancel()

	names := r.askForShows(asking, &showFence{})

	var last memberHosts
	if stored := r.hosts.Load(); stored != nil {
		last = *stored
	}

	next := make(memberHosts)
	for _, m := range r.config.Group.Members() {
		h := last[m.Name]
		if m.Addr.IsValid() {
			h.addr = m.Addr
		}

		switch {
		case slices.Contains(names, m.Name):
			h.state = answered
		case h.state != dark && r.isDark(ctx, h):
			h.state = dark
		case h.state == answered:
			h.state = silent
		}

		next[m.Name] = h
	}

	return next
}

// isDark dials an origin that is down. Its verdict does not tell: it may hang, or have stopped before its host did.
func (r *Router) isDark(ctx context.Context, h memberHost) bool {
	there := slices.DeleteFunc(r.Balancer().Origins(), func(o lb.OriginStatus) bool { return !h.runs(&o.Origin) })
	if len(there) == 0 || slices.ContainsFunc(there, func(o lb.OriginStatus) bool { return o.State != lb.Down }) {
		return false
	}

	endpoints := slices.Concat(there[0].Endpoints.RTMP, there[0].Endpoints.HTTP, there[0].Endpoints.API)
	if len(endpoints) == 0 {
		return false
	}

	dialing, cancel := context.WithTimeout(ctx, fenceTimeout)
	defer cancel()

	conn, err := r.config.Dial(dialing, "tcp", uplink.Address(endpoints[0]))
	if err == nil {
		_ = conn.Close()
		return false
	}

	hasTimedOut := lb.VerdictOf(err).Has(lb.FaultNoAnswer)
	hasNoRoute := errors.Is(err, syscall.EHOSTUNREACH) || errors.Is(err, syscall.ENETUNREACH)

	return ctx.Err() == nil && (hasTimedOut || hasNoRoute)
}

// checkOtherSide applies the first rule to an encoder that would begin a show.
func (r *Router) checkOtherSide(ctx context.Context, s *session) error {
	if !r.config.ServesAlone || !s.feedsGuardedShow() || s.isLastEncoder() {
		return nil
	}

	hosts := r.lookAtHosts(context.WithoutCancel(ctx))
	if !hosts.has(func(h memberHost) bool { return h.state != answered }) {
		return nil
	}

	mayBeNear := hosts.has(func(h memberHost) bool { return h.state != answered && h.state != dark })
	isShared := func(o lb.OriginStatus) bool {
		return !hosts.has(func(h memberHost) bool { return h.runs(&o.Origin) })
	}

	if mayBeNear || slices.ContainsFunc(r.Balancer().Origins(), isShared) {
		return errSharedOrigins
	}

	return nil
}

// closedOrigins returns those that the second rule closes to a stream.
func (r *Router) closedOrigins(stream lb.Stream) (closed []lb.OriginID) {
	stored := r.hosts.Load()
	if stored == nil || !r.config.Shows.IsGuarded(stream) {
		return nil
	}

	hosts := *stored
	mayHaveBeenDark := func(h memberHost) bool { return h.state == dark || h.state == unheard }
	if !hosts.has(mayHaveBeenDark) {
		return nil
	}

	isOnThisSide := func(o lb.OriginStatus) bool {
		return hosts.has(func(h memberHost) bool { return h.state == answered && h.runs(&o.Origin) })
	}

	origins := r.Balancer().Origins()
	if !slices.ContainsFunc(origins, isOnThisSide) { // so the other side cannot have found this one dark
		return nil
	}

	for _, o := range origins {
		mayBeThere := hosts.has(func(h memberHost) bool { return mayHaveBeenDark(h) && (h.runs(&o.Origin) || !h.addr.IsValid()) })
		if mayBeThere && !isOnThisSide(o) {
			closed = append(closed, o.ID)
		}
	}

	return closed
}

// acquireOnOwnSide is acquire under the second rule. At a closed origin it waits for renewalTime at most, because a member
// that starts is soon heard. One that is down passes, so that a failover can begin.
func (r *Router) acquireOnOwnSide(ctx context.Context, s *session, failed ...lb.OriginID) (lb.Lease, error) {
	stream := s.Request.Stream

	lease, err := s.connector.acquire(ctx, s.Request, slices.Concat(failed, r.closedOrigins(stream))...)
	if err != nil || lease.Origin.State == lb.Down {
		return lease, err
	}

	for began := time.Now(); slices.Contains(r.closedOrigins(stream), lease.Origin.ID); {
		if time.Since(began) > renewalTime || !jobs.Sleep(ctx, turnPoll) {
			s.connector.Balancer().Release(lease)
			return lb.Lease{}, errOtherSide
		}
	}

	return lease, nil
}

package relay

import (
	"context"
	"net/netip"
	"time"

	"srsx/lb"
	"srsx/proxy"
)

// Ticket holds everything needed to relay one session. Peers exchange it as JSON.
type Ticket struct {
	// ID is the origin's first ufrag. It survives ICE restarts.
	ID string `json:"id"`
	// Ufrag and Password are the origin's current ICE credentials.
	Ufrag    string `json:"ufrag"`
	Password string `json:"password"`

	Origin      lb.OriginID       `json:"origin"`
	Incarnation proxy.Fingerprint `json:"incarnation"`

	// Stream is zero if only the ufrag is known.
	Stream  lb.Stream      `json:"stream"`
	Publish bool           `json:"publish"`
	Kind    string         `json:"kind"`   // whip or whep
	Client  netip.AddrPort `json:"client"` // its address during signalling
	// Resource is the session's path and query at the origin, if it has one.
	Resource string `json:"resource,omitempty"`
}

const maxPending = 50_000

// pendingSession is a signalled session that has no media at this peer yet.
type pendingSession struct {
	ticket   Ticket
	session  proxy.Session // nil: another peer owns it
	endpoint Endpoint      // nil: the media goes to an origin
	unwatch  func() bool
	until    time.Time
}

// Expect takes a session whose answer is about to go to the client: its first
// media takes the proxy.Session over, and until then the relay ends it. The error
// is lb.ErrLimit when too many wait already; the session is over then.
//
// A ufrag is all that the first datagram of a client says. If the origin has given
// the credentials of another session again, that one is over.
func (r *Relay) Expect(t Ticket, session proxy.Session) error { return r.ExpectAt(t, session, nil) }

// ExpectAt is Expect for a session whose media ends at this peer.
func (r *Relay) ExpectAt(t Ticket, session proxy.Session, end Endpoint) error {
	e := &pendingSession{ticket: t, session: session, endpoint: end, until: time.Now().Add(r.config.AwaitTime)}
	e.unwatch = context.AfterFunc(session.Context(), func() { r.cancelPending(e) })
	r.mu.Lock()
	flow := r.flows[t.Ufrag]
	ok := r.expectLocked(e)
	r.mu.Unlock()
	if !ok {
		e.finish(lb.ErrLimit)
		r.spawn(func() { r.config.Ended(t) })
		return lb.ErrLimit
	}
	if flow != nil {
		flow.end(errReplaced)
	}
	if session.Context().Err() != nil {
		r.cancelPending(e) // AfterFunc may have run before e was added
	}
	return nil
}

// Restart registers a relayed session's credentials after an ICE restart.
func (r *Relay) Restart(t Ticket) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if f := r.flows[t.ID]; f != nil {
		r.addUfragLocked(f, t.Ufrag, t.Password)
		return
	}
	r.expectLocked(&pendingSession{ticket: t, until: time.Now().Add(r.config.AwaitTime)})
}

// expectLocked adds e, replacing an entry with the same ufrag. It returns false at the limit.
func (r *Relay) expectLocked(e *pendingSession) bool {
	name := e.ticket.Ufrag
	previous := r.pending[name]
	if previous == nil && len(r.pending) >= maxPending {
		return false
	}
	r.pending[name] = e
	if previous != nil && previous.session != nil {
		r.work.Go(func() { previous.finish(errReplaced) })
	}
	return true
}

// cancelPending removes a session that the router ended before its media arrived.
func (r *Relay) cancelPending(e *pendingSession) {
	if r.removePending(func(other *pendingSession) (bool, error) { return other == e, nil }) > 0 {
		r.propagateEnd(e.ticket, e.session)
	}
}

// removePending forgets those that over names, with the reason of their end, and
// returns how many those are.
func (r *Relay) removePending(closed func(*pendingSession) (is bool, reason error)) int {
	gone := make(map[*pendingSession]error)
	r.mu.Lock()
	for name, e := range r.pending {
		if is, reason := closed(e); is {
			delete(r.pending, name)
			gone[e] = reason
		}
	}
	r.mu.Unlock()
	for e, reason := range gone {
		e.finish(reason)
	}
	return len(gone)
}

// finish ends the session if this peer owns it. Relay.mu must not be held.
func (e *pendingSession) finish(reason error) {
	if e.session == nil {
		return
	}
	if e.endpoint != nil {
		e.endpoint.Close()
	}
	e.unwatch()
	e.session.End(reason)
}

// ticketLocked finds a ticket for another peer, which cannot carry sessions that terminate here.
func (r *Relay) ticketLocked(name string) (Ticket, bool) {
	if f := r.flows[name]; f != nil && !f.local {
		return f.ticketFor(name)
	}
	if e := r.pending[name]; e != nil && e.endpoint == nil {
		return e.ticket, true
	}
	return Ticket{}, false
}

// fromRoute builds a partial ticket from a ufrag that this cluster signed.
func (r *Relay) fromRoute(name []byte, now time.Time) (Ticket, bool) {
	key := r.config.Key()
	route, password, ok := key.Read(name, now)
	if !ok {
		return Ticket{}, false
	}
	o, ok := r.origins.FindShort(route.Origin, r.config.Finder, now)
	if !ok {
		return Ticket{}, false
	}
	kind := "whep"
	if route.Publish {
		kind = "whip"
	}
	return Ticket{
		ID: string(name), Ufrag: string(name), Password: password,
		Origin: o.ID, Incarnation: proxy.FingerprintOf(o.ID, o.Incarnation),
		Publish: route.Publish, Kind: kind,
	}, true
}

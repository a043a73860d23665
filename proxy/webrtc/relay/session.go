package relay

import (
	"context"
	"net/netip"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/media/describe"
	"srsx/proxy/origin/fingerprint"
	"srsx/proxy/webrtc/sdp"
)

// Ticket holds everything needed to relay one session. Peers exchange it as JSON.
type Ticket struct {
	proxy.Grant

	// ID is the origin's first ufrag. It survives ICE restarts.
	ID string `json:"id"`
	// Ufrag and Password are the origin's current ICE credentials.
	Ufrag    string `json:"ufrag"`
	Password string `json:"password"`

	Origin      lb.OriginID      `json:"origin"`
	Incarnation fingerprint.Full `json:"incarnation"`

	// Stream is zero if only the ufrag is known.
	Stream  lb.Stream      `json:"stream"`
	Publish bool           `json:"publish"`
	Kind    string         `json:"kind"`   // whip or whep
	Client  netip.AddrPort `json:"client"` // its address during signalling
	// Resource is the session's path and query at the origin, if it has one.
	Resource string `json:"resource,omitempty"`
	// Formats names the payload types of a publisher.
	Formats describe.Formats `json:"formats,omitempty"`

	// See [proxy.Request].
	UserAgent  proxy.UserAgent `json:"user_agent,omitzero"`
	Viewer     string          `json:"viewer,omitempty"`
	FromPeer   bool            `json:"from_peer,omitempty"`
	WhyRelayed string          `json:"why_relayed,omitempty"`

	// Of a viewer, so that the peer with its media can check it again. Never log them.
	Query         string `json:"query,omitempty"`
	Bearer        string `json:"bearer,omitempty"`
	Authorization string `json:"authorization,omitempty"`
	LacksApp      bool   `json:"lacks_app,omitempty"`
}

// NewTicket returns the ticket of a session at an origin, without stream, client and resource.
func NewTicket(c sdp.Credentials, o lb.Origin, publish bool) Ticket {
	return Ticket{
		ID: c.Ufrag, Ufrag: c.Ufrag, Password: c.Password,
		Origin: o.ID, Incarnation: fingerprint.Of(o.ID, o.Incarnation),
		Publish: publish, Kind: SessionKind(publish),
	}
}

// SessionKind names a session in logs and metrics.
func SessionKind(publish bool) string { //nolint:revive // the flag is the value to name
	if publish {
		return "whip"
	}
	return "whep"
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

// Expect takes ownership of a signalled session before its answer is sent. Its media goes to endpoint,
// or to the origin if that is nil. An older session with the same ufrag ends, because the ufrag is
// all that identifies a client. If too many sessions are pending, this one ends with lb.ErrLimit.
func (r *Relay) Expect(t Ticket, session proxy.Session, endpoint Endpoint) error {
	e := &pendingSession{ticket: t, session: session, endpoint: endpoint}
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
	r.expectLocked(&pendingSession{ticket: t})
}

// expectLocked adds e, replacing an entry with the same ufrag. It returns false at the limit.
func (r *Relay) expectLocked(e *pendingSession) bool {
	name := e.ticket.Ufrag
	previous := r.pending[name]
	if previous == nil && len(r.pending) >= maxPending {
		return false
	}
	e.until = time.Now().Add(mediaTimeout)
	r.pending[name] = e
	if previous != nil && previous.session != nil {
		r.work.Go(func() { previous.finish(errReplaced) })
	}
	return true
}

// cancelPending removes a session that the router ended before its media arrived.
func (r *Relay) cancelPending(e *pendingSession) {
	if r.removePending(nil, func(other *pendingSession) bool { return other == e }) > 0 {
		r.propagateEnd(e.ticket, e.session)
	}
}

// removePending ends the pending sessions that match, and returns their number.
func (r *Relay) removePending(reason error, match func(*pendingSession) bool) int {
	var removed []*pendingSession
	r.mu.Lock()
	for name, e := range r.pending {
		if match(e) {
			delete(r.pending, name)
			removed = append(removed, e)
		}
	}
	r.mu.Unlock()
	for _, e := range removed {
		e.finish(reason)
	}
	return len(removed)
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

// ticketLocked finds a ticket for another peer, which cannot carry a session whose ICE ends here.
func (r *Relay) ticketLocked(name string) (Ticket, bool) {
	if f := r.flows[name]; f != nil && !f.local && f.restart.Load() == nil {
		t := f.currentTicket()
		t.Ufrag = name
		t.Password = string(f.password([]byte(name)))
		return t, t.Password != ""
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
	return NewTicket(sdp.Credentials{Ufrag: string(name), Password: password}, o, route.Publish), true
}

// takePendingLocked removes a session's pending entries and returns the one with a proxy.Session.
func (r *Relay) takePendingLocked(t Ticket) (holder *pendingSession) {
	for _, name := range []string{t.Ufrag, t.ID} {
		if e := r.pending[name]; e != nil {
			delete(r.pending, name)
			if e.session != nil {
				holder = e
			}
		}
	}
	return holder
}

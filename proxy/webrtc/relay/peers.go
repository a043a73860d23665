package relay

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/proxy/ratelimit"
)

// Limits on ufrag lookups. Unauthenticated datagrams trigger them, and each goes to every peer.
const (
	lookupRate     = 100 // per second
	lookupBurst    = 200
	lookupsPerAddr = 10   // per second
	maxUnknown     = 4096 // entries in the negative cache
	unknownTTL     = 5 * time.Second
	peerTimeout    = 500 * time.Millisecond
	minUfrag       = 4 // RFC 8839 section 5.4
	maxUfrag       = 256
)

const (
	callFindTicket  = group.Call[string, Ticket](group.FindTicket)       // by ufrag
	callClientUfrag = group.Call[string, iceState](group.ClientUfrag)    // by session ID
	callEnd         = group.Call[string, group.Nothing](group.EndWebRTC) // by session ID
)

type lookupLimiter struct {
	limiter *rate.Limiter

	mu      sync.Mutex
	unknown map[string]time.Time // guarded by mu; negative cache, including lookups in flight
	byAddr  map[netip.Prefix]int // guarded by mu; lookups in this second
	since   time.Time            // guarded by mu; start of this second
}

func newLookupLimiter() lookupLimiter {
	return lookupLimiter{
		limiter: rate.NewLimiter(lookupRate, lookupBurst),
		unknown: make(map[string]time.Time),
		byAddr:  make(map[netip.Prefix]int),
	}
}

// allow reports whether a ufrag may be looked up now, and records the lookup.
func (l *lookupLimiter) allow(name []byte, from netip.Addr, now time.Time) bool {
	if len(name) < minUfrag || len(name) > maxUfrag {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if until, cached := l.unknown[string(name)]; cached && now.Before(until) {
		return false
	}
	if now.Sub(l.since) >= time.Second {
		l.since = now
		clear(l.byAddr)
		deleteExpired(l.unknown, now)
	}
	network := ratelimit.ClientOf(from)
	if len(l.unknown) >= maxUnknown || l.byAddr[network] >= lookupsPerAddr || !l.limiter.AllowN(now, 1) {
		return false
	}
	l.byAddr[network]++
	l.unknown[string(name)] = now.Add(unknownTTL)
	return true
}

func (l *lookupLimiter) forget(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.unknown, name)
}

// lookupAsync asks the peers about an unknown ufrag. The client's next check finds the result.
func (r *Relay) lookupAsync(name []byte, from netip.Addr, now time.Time) {
	if r.config.Group.IsSingle() || !r.lookups.allow(name, from, now) {
		return
	}
	text := string(name)
	r.spawn(func() {
		t, ok := r.lookup(r.ctx, text, Home{})
		if !ok {
			return
		}
		r.mu.Lock()
		if f := r.flows[t.ID]; f != nil {
			r.addUfragLocked(f, t.Ufrag, t.Password)
		} else if r.pending[text] == nil {
			r.expectLocked(&pendingSession{ticket: t})
		}
		r.mu.Unlock()
		r.lookups.forget(text)
	})
}

func (r *Relay) lookup(ctx context.Context, name string, home Home) (Ticket, bool) {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()

	t, err := callFindTicket.First(ctx, r.peersAt(home), name)

	return t, err == nil && t.Ufrag == name && t.ID != ""
}

// Home says which peers can have a session, so that the others need not hear of it. The zero value
// means any peer. At most one field is set.
type Home struct {
	Peer   string    // the ID of the peer that has the session's [Endpoint]
	Stream lb.Stream // of a relayed session; the peer that carries its media holds the stream
}

func (r *Relay) peersAt(home Home) group.Peers {
	peers := r.config.Group

	switch {
	case home.Peer != "":
		return peers.Only(group.Member{ID: home.Peer})
	case !home.Stream.IsZero():
		return peers.Holders(group.SessionMemory, home.Stream)
	default:
		return peers.Others()
	}
}

func (r *Relay) findTicket(_ context.Context, ufrag string) (Ticket, error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	t, found := r.ticketLocked(ufrag)
	if !found {
		return Ticket{}, group.ErrNotMine
	}

	// The media arrived at the other peer, which will hold the stream.
	soon := time.Now().Add(handoverGrace)
	if e := r.pending[ufrag]; e != nil && e.session != nil && soon.Before(e.until) {
		e.until = soon
	}

	return t, nil
}

// handoverGrace is how long a pending session is held after another peer looked it up.
const handoverGrace = 3 * time.Second

// End ends a session here and at its home, and blocks new flows for it. It does not wait for peers.
func (r *Relay) End(id string, home Home) {
	r.endLocal(id)
	r.spawn(func() { r.announceEnd(r.ctx, id, home) })
}

func (r *Relay) announceEnd(ctx context.Context, id string, home Home) {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()

	callEnd.Tell(ctx, r.peersAt(home), id)
}

const (
	endedTTL = 10 * time.Minute // how long an ended session is blocked
	maxEnded = 50_000
)

func (r *Relay) endLocal(id string) group.Nothing {
	r.mu.Lock()
	if len(r.ended) < maxEnded {
		r.ended[id] = time.Now().Add(endedTTL)
	}
	f := r.flows[id]
	r.mu.Unlock()
	if f != nil {
		f.revoke()
		f.end(nil)
	}
	r.removePending(nil, func(e *pendingSession) bool { return e.ticket.ID == id })

	if f == nil && r.config.Predecessor != nil {
		r.spawn(func() { r.endAtPredecessor(r.ctx, id) })
	}

	return group.Nothing{}
}

func (r *Relay) endAtPredecessor(ctx context.Context, id string) {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()

	_, _ = callEnd.AskVia(ctx, r.config.Predecessor, id) // it may have exited
}

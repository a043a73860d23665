package relay

import (
	"context"
	"encoding/json"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/time/rate"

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

// peerMessage travels between peers. One field is set.
type peerMessage struct {
	Find  string `json:"find,omitempty"`  // requests the ticket of a ufrag
	Ended string `json:"ended,omitempty"` // announces the end of a session, by ID
}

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
func (a *lookupLimiter) allow(name []byte, from netip.Addr, now time.Time) bool {
	if len(name) < minUfrag || len(name) > maxUfrag {
		return false
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if until, asked := a.unknown[string(name)]; asked && now.Before(until) {
		return false
	}
	if now.Sub(a.since) >= time.Second {
		a.since = now
		clear(a.byAddr)
		for other, until := range a.unknown {
			if !now.Before(until) {
				delete(a.unknown, other)
			}
		}
	}
	network := ratelimit.ClientOf(from)
	if len(a.unknown) >= maxUnknown || a.byAddr[network] >= lookupsPerAddr || !a.limiter.AllowN(now, 1) {
		return false
	}
	a.byAddr[network]++
	a.unknown[string(name)] = now.Add(unknownTTL)
	return true
}

func (a *lookupLimiter) forget(name string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.unknown, name)
}

// lookupAsync asks the peers about an unknown ufrag. The client's next check finds the result.
func (r *Relay) lookupAsync(name []byte, from netip.Addr, now time.Time) {
	if r.config.Ask == nil || !r.lookups.allow(name, from, now) {
		return
	}
	text := string(name)
	r.spawn(func() {
		t, ok := r.lookup(r.ctx, text)
		if !ok {
			return
		}
		r.mu.Lock()
		if f := r.flows[t.ID]; f != nil {
			r.addUfragLocked(f, t.Ufrag, t.Password)
		} else if r.pending[text] == nil {
			r.expectLocked(&pendingSession{ticket: t, until: time.Now().Add(r.config.AwaitTime)})
		}
		r.mu.Unlock()
		r.lookups.forget(text)
	})
}

func (r *Relay) lookup(ctx context.Context, name string) (Ticket, bool) {
	var t Ticket
	answer := r.broadcast(ctx, peerMessage{Find: name})
	return t, json.Unmarshal(answer, &t) == nil && t.Ufrag == name && t.ID != ""
}

func (r *Relay) broadcast(ctx context.Context, q peerMessage) []byte {
	if r.config.Ask == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	b, err := json.Marshal(q)
	if err != nil {
		return nil // two texts always marshal
	}
	return r.config.Ask(ctx, b)
}

// Answer handles a message from another peer. It returns nil if it has no answer.
func (r *Relay) Answer(asked []byte) []byte {
	var q peerMessage
	if json.Unmarshal(asked, &q) != nil {
		return nil
	}
	if q.Ended != "" {
		r.endLocal(q.Ended)
		return nil
	}
	r.mu.Lock()
	t, ok := r.ticketLocked(q.Find)
	if e := r.pending[q.Find]; ok && e != nil && e.session != nil {
		// The media arrived at the other peer, which will hold the stream.
		if soon := time.Now().Add(handoverGrace); soon.Before(e.until) {
			e.until = soon
		}
	}
	r.mu.Unlock()
	if !ok {
		return nil
	}
	b, err := json.Marshal(t)
	if err != nil {
		return nil // texts and an address always marshal
	}
	return b
}

// handoverGrace is how long a pending session is held after another peer looked it up.
const handoverGrace = 3 * time.Second

// End ends a session at all peers and blocks new flows for it. It does not wait for the peers.
func (r *Relay) End(id string) {
	r.endLocal(id)
	r.spawn(func() { r.broadcast(r.ctx, peerMessage{Ended: id}) })
}

const (
	endedTTL = 10 * time.Minute // how long an ended session is blocked
	maxEnded = 50_000
)

func (r *Relay) endLocal(id string) {
	r.mu.Lock()
	if len(r.ended) < maxEnded {
		r.ended[id] = time.Now().Add(endedTTL)
	}
	f := r.flows[id]
	r.mu.Unlock()
	if f != nil {
		f.end(nil)
	}
	r.removePending(func(e *pendingSession) (bool, error) { return e.ticket.ID == id, nil })
}

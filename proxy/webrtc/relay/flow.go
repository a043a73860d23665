package relay

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/datagram"
	"srsx/proxy/webrtc/stun"
)

const (
	maxPaths = 8 // per flow; more than a client has working candidate pairs
	// maxUfrags bounds a flow's credentials. After an ICE restart, checks with the old ones may
	// still be in flight (RFC 8445 section 9).
	maxUfrags       = 3
	maxTransactions = 32 // checks in flight per flow

	// mediaSilence is how long the nominated path must be idle before media on another path
	// replaces it, as happens when the client changes networks.
	mediaSilence = time.Second
	// checkSilence is the same for a check. It exceeds the consent interval (RFC 7675 section 5.1),
	// because clients also check paths that they do not use.
	checkSilence = 6 * time.Second
	// alertGrace is the silence after a DTLS alert that ends the session. The alert may be forged,
	// and a live client sends a check within this time.
	alertGrace  = 7 * time.Second
	pathTimeout = time.Minute
)

// flow carries one session's media between the client's paths and the origin. Each flow has its own
// upstream socket, because origins identify sessions by source address.
type flow struct {
	relay    *Relay
	upstream upstream
	local    bool                 // ICE terminates here: the relay answers checks
	selected atomic.Pointer[path] // carries media to the client; may be nil

	lastSeen atomic.Int64 // last client datagram, by Relay.clock
	alertAt  atomic.Int64 // time of a DTLS alert; 0 if other datagrams followed
	bytesIn  atomic.Int64 // not yet reported to the session
	bytesOut atomic.Int64

	mu           sync.Mutex // guards the fields below; lock Relay.mu first
	ticket       Ticket
	ufrags       []credentials // oldest first
	paths        []*path       // oldest first; copied on write
	nominated    bool          // the client nominated the selected path
	transactions [maxTransactions]transaction
	next         int // ring position in transactions
	session      proxy.Session
	needsSession bool // hold must be started
	unwatch      func() bool
	closed       bool
	done         chan struct{}
}

type credentials struct {
	name     string
	password string
	verifier *stun.Verifier
}

// transaction is an unanswered check. Its response must return on the same path.
type transaction struct {
	id   stun.TransactionID
	path *path // nil: free slot
}

// ticketFor returns the ticket with the credentials of the named ufrag.
func (f *flow) ticketFor(name string) (Ticket, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	t := f.ticket
	for _, u := range f.ufrags {
		if u.name == name {
			t.Ufrag, t.Password = u.name, u.password
			return t, true
		}
	}
	return Ticket{}, false
}

// verifier returns what checks requests for a ufrag; nil for one that is not, or
// no longer, of the flow.
func (f *flow) verifier(name []byte) *stun.Verifier {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range f.ufrags {
		if f.ufrags[i].name == string(name) {
			return f.ufrags[i].verifier
		}
	}
	return nil
}

// addUfragLocked maps a ufrag to a flow.
func (r *Relay) addUfragLocked(f *flow, name, password string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, u := range f.ufrags {
		if u.name == name {
			return
		}
	}
	f.ufrags = append(f.ufrags, credentials{name, password, stun.NewVerifier(password)})
	r.flows[name] = f
	// Keep the first ufrag: peers use it as the session ID.
	if len(f.ufrags) > maxUfrags {
		if oldest := f.ufrags[1].name; r.flows[oldest] == f {
			delete(r.flows, oldest)
		}
		f.ufrags = append(f.ufrags[:1], f.ufrags[2:]...)
	}
}

// trackCheck records an authenticated check. It returns false for a replay from another path.
func (f *flow) trackCheck(p *path, m *stun.Message) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	at := -1
	for i := range f.transactions {
		if t := &f.transactions[i]; t.path != nil && t.id == m.Transaction {
			if t.path != p {
				return false
			}
			at = i
		}
	}
	if at < 0 {
		at = f.next
		f.next = (f.next + 1) % maxTransactions
	}
	f.transactions[at] = transaction{m.Transaction, p}
	f.followCheck(p, m.UseCandidate)
	return true
}

// followCheck chooses the path of media by a check. The lock is held.
func (f *flow) followCheck(p *path, nominates bool) {
	previous := f.selected.Load()
	now := f.relay.clock.Load()
	switch {
	case nominates:
		f.selected.Store(p)
		f.nominated = true
	case previous == nil:
		f.selected.Store(p)
	case previous != p && previous.idleFor(now, checkSilence):
		f.selected.Store(p)
	default:
	}
}

// followMedia may select the path on which media arrived: a client sends on its chosen pair.
func (f *flow) followMedia(p *path) {
	f.mu.Lock()
	defer f.mu.Unlock()
	previous := f.selected.Load()
	if previous == nil || !f.nominated || previous.idleFor(f.relay.clock.Load(), mediaSilence) {
		f.selected.Store(p)
	}
}

// takeTransaction completes a check and returns its path, or nil if the check is unknown.
func (f *flow) takeTransaction(id stun.TransactionID) *path {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range f.transactions {
		if t := &f.transactions[i]; t.path != nil && t.id == id {
			p := t.path
			t.path = nil
			return p
		}
	}
	return nil
}

func (f *flow) fromOrigin(b []byte, _ datagram.Way, out *datagram.Sender) {
	if len(b) > maxDatagram {
		f.relay.drops.count(dropLong)
		return
	}
	switch kindOf(b) {
	case kindSTUN:
		f.stunFromOrigin(b, out)
	case kindMedia, kindDTLS:
		if p := f.selected.Load(); p != nil {
			p.send(b, out)
			f.bytesOut.Add(int64(len(b)))
		}
	default:
		f.relay.drops.count(dropOrigin)
	}
}

func (f *flow) stunFromOrigin(b []byte, out *datagram.Sender) {
	m, err := stun.Parse(b)
	if err != nil {
		f.relay.drops.count(dropOrigin)
		return
	}
	if m.Class == stun.Success || m.Class == stun.Failure {
		if p := f.takeTransaction(m.Transaction); p != nil {
			p.send(b, out)
		}
		return
	}
	// The origin's own check. Before nomination it may be meant for any path.
	f.mu.Lock()
	paths := f.paths
	if f.nominated {
		paths = []*path{f.selected.Load()}
	}
	f.mu.Unlock()
	for _, p := range paths {
		p.send(b, out)
	}
}

// end ends the flow and its session. Only the first call counts.
func (f *flow) end(reason error) {
	r := f.relay
	r.mu.Lock()
	f.mu.Lock()
	if f.closed {
		f.mu.Unlock()
		r.mu.Unlock()
		return
	}
	f.closed = true
	close(f.done)
	delete(r.open, f)
	for _, u := range f.ufrags {
		if r.flows[u.name] == f {
			delete(r.flows, u.name)
		}
	}
	for _, p := range f.paths {
		r.forgetPathLocked(p)
	}
	paths, session, ticket := f.paths, f.session, f.ticket
	f.mu.Unlock()
	r.mu.Unlock()

	_ = f.upstream.close()
	for _, p := range paths {
		p.close()
	}
	if session != nil {
		f.endSession(session, ticket, reason)
	}
}

func (f *flow) endSession(session proxy.Session, t Ticket, reason error) {
	f.unwatch()
	f.report(session)
	f.relay.propagateEnd(t, session)
	session.End(reason)
}

// propagateEnd notifies the peers and the origin if the router cancelled the session, as on a kick.
// A shutdown is not propagated: the peer may be back before the client gives up.
func (r *Relay) propagateEnd(t Ticket, session proxy.Session) {
	cause := context.Cause(session.Context())
	if cause == nil || errors.Is(cause, context.Canceled) || errors.Is(cause, proxy.ErrShutdown) {
		return
	}
	r.End(t.ID)
	r.spawn(func() { r.config.Ended(t) })
}

// adopt attaches a session to the flow, or ends the session if the flow is closed.
func (f *flow) adopt(session proxy.Session) bool {
	f.mu.Lock()
	closed := f.closed
	if !closed {
		f.session = session
		f.unwatch = context.AfterFunc(session.Context(), func() { f.end(nil) })
	}
	f.mu.Unlock()
	if closed {
		session.End(nil)
	}
	return !closed
}

// report counts the bytes since the last call, in the direction of the media only.
func (f *flow) report(session proxy.Session) {
	from, to := f.bytesIn.Swap(0), f.bytesOut.Swap(0)
	if f.publishes() {
		session.Count(from, 0)
	} else {
		session.Count(0, to)
	}
}

func (f *flow) publishes() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.ticket.Publish
}

// request describes the flow to the router. It returns false while the stream is unknown.
func (f *flow) request() (proxy.Request, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	t := f.ticket
	client := t.Client
	if !client.IsValid() && len(f.paths) > 0 {
		client = f.paths[0].way.Remote
	}
	return proxy.Request{
		Stream: t.Stream, Protocol: lb.RTC, Kind: t.Kind, Publish: t.Publish, Client: client,
		Admitted: true, // it got its password from a peer that admitted it
	}, !t.Stream.IsZero()
}

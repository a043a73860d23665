package relay

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pion/stun/v4"

	"srsx/lb"
	"srsx/proxy"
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
	local    bool                    // ICE terminates here: the relay answers checks
	publish  bool                    // RTP goes only to the origin, or else only to the client
	selected atomic.Pointer[path]    // carries media to the client; may be nil
	restart  atomic.Pointer[Restart] // the last one; may be nil

	lastSeen atomic.Int64 // last client datagram, by Relay.clock
	alertAt  atomic.Int64 // time of a DTLS alert; 0 if other datagrams followed
	bytesIn  atomic.Int64 // not yet reported to the session
	bytesOut atomic.Int64

	isStray      atomic.Bool // it is a player without a session; see hold.go
	strayBytes   int64       // bytesOut at the last sweep
	strayMediaAt int64       // when that last changed, by Relay.clock

	player    playerObserver
	publisher atomic.Pointer[publisherObserver] // nil unless a publisher's flow has its session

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
	reason       error // why it was closed
	done         chan struct{}
}

type credentials struct {
	ufrag    string
	password stun.MessageIntegrity
}

// transaction is an unanswered check. Its response must return on the same path.
type transaction struct {
	id   transactionID
	path *path // nil: free slot
}

// currentTicket returns a copy of the ticket, which hold may still complete.
func (f *flow) currentTicket() Ticket {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.ticket
}

// password returns nil if the ufrag does not belong to the flow.
func (f *flow) password(ufrag []byte) stun.MessageIntegrity {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, c := range f.ufrags {
		if c.ufrag == string(ufrag) {
			return c.password
		}
	}
	return nil
}

// addUfragLocked maps a ufrag to a flow.
func (r *Relay) addUfragLocked(f *flow, name, password string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if slices.ContainsFunc(f.ufrags, func(c credentials) bool { return c.ufrag == name }) {
		return
	}
	f.ufrags = append(f.ufrags, credentials{name, stun.NewShortTermIntegrity(password)})
	r.flows[name] = f
	// Keep the first ufrag: peers use it as the session ID.
	if len(f.ufrags) > maxUfrags {
		if oldest := f.ufrags[1].ufrag; r.flows[oldest] == f {
			delete(r.flows, oldest)
		}
		f.ufrags = append(f.ufrags[:1], f.ufrags[2:]...)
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
	f.reason = reason
	close(f.done)
	delete(r.open, f)
	for _, u := range f.ufrags {
		if r.flows[u.ufrag] == f {
			delete(r.flows, u.ufrag)
		}
	}
	for _, p := range f.paths {
		r.forgetPathLocked(p)
	}
	session := f.session
	ticket := f.ticket
	f.mu.Unlock()
	r.mu.Unlock()

	if session == nil {
		f.disconnect()
		return
	}

	f.unwatch()
	f.report(session)

	isDismissed := r.propagateEnd(ticket, session)
	isKicked := errors.Is(context.Cause(session.Context()), proxy.ErrKicked)
	switch {
	case !isDismissed:
		f.disconnect()
	case f.local || isKicked:
		f.dismiss()
	default:
		f.dismissLater()
	}

	session.End(reason)
}

// disconnect closes the connections of a flow that has ended.
func (f *flow) disconnect() {
	f.upstream.Close()

	f.mu.Lock()
	paths := f.paths
	f.mu.Unlock()

	for _, p := range paths {
		p.close()
	}
}

// dismissLater gives the origin time for its close_notify, unless the relay shuts down.
func (f *flow) dismissLater() {
	wait, cancel := context.WithTimeout(f.relay.ctx, f.relay.config.CloseNotifyWait)
	context.AfterFunc(wait, func() {
		cancel()
		f.dismiss()
	})
}

// dismiss disconnects the client, and refuses its further checks.
func (f *flow) dismiss() {
	f.disconnect()
	f.revoke()
}

// abort ends the flow after a panic. It does so in the background: the caller may hold locks of the
// flow's endpoint.
func (f *flow) abort(reason error) {
	f.relay.spawn(func() {
		f.revoke()
		f.end(reason)
	})
}

// propagateEnd notifies the peers and the origin if the router cancelled the session, as on a kick.
// A shutdown is not propagated: the peer may be back before the client gives up.
func (r *Relay) propagateEnd(t Ticket, session proxy.Session) (propagated bool) {
	cause := context.Cause(session.Context())
	if cause == nil || errors.Is(cause, context.Canceled) || errors.Is(cause, proxy.ErrShutdown) {
		return false
	}
	if t.Publish && errors.Is(cause, proxy.ErrKicked) {
		r.announceKick(t.ID)
	}
	if t.Origin == "" { // it has an endpoint, so this peer is its home
		r.endLocal(t.ID)
		return true
	}
	home := Home{Stream: t.Stream}
	if errors.Is(cause, proxy.ErrKicked) { // the client must not get back in at any peer
		home = Home{}
	}
	r.End(t.ID, home)
	r.spawn(func() { r.config.Ended(t) })
	return true
}

// adopt attaches a session to the flow, or ends the session with the flow's reason if the flow is
// closed. The upstream starts first, so it can end the flow before the session is attached.
func (f *flow) adopt(session proxy.Session) bool {
	f.mu.Lock()
	closed := f.closed
	reason := f.reason
	if !closed {
		f.session = session
		f.startMeasuring(session)
		f.unwatch = context.AfterFunc(session.Context(), func() { f.end(nil) })
	}
	f.mu.Unlock()

	if closed {
		session.End(reason)
	}
	if session.Context().Err() == nil { // else the router has just refused it the present show
		f.isStray.Store(false)
	}

	return !closed
}

// report counts the bytes since the last call, in the direction of the media only.
func (f *flow) report(session proxy.Session) {
	from := f.bytesIn.Swap(0)
	to := f.bytesOut.Swap(0)
	if !f.currentTicket().Publish {
		session.Count(0, to)
	} else if !f.local { // an endpoint counts only what an origin takes
		session.Count(from, 0)
	}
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
		Stream: t.Stream, Protocol: lb.RTC, Kind: proxy.Kind(t.Kind), Publish: t.Publish, Client: client, Origin: t.Origin, Permit: t.permit(),
		Query: t.Query, Bearer: t.Bearer, Authorization: t.Authorization, LacksApp: t.LacksApp,
		UserAgent: t.UserAgent, Viewer: t.Viewer, FromPeer: t.FromPeer, WhyRelayed: t.WhyRelayed,
	}, !t.Stream.IsZero()
}

// addFlow starts a flow, or returns the session's existing one. It returns nil if it is refused.
func (r *Relay) addFlow(t Ticket, up upstream) *flow {
	_, local := up.(localUpstream)
	f := &flow{relay: r, upstream: up, local: local, publish: t.Publish, ticket: t, done: make(chan struct{})}
	f.lastSeen.Store(r.clock.Load())
	f.strayMediaAt = r.clock.Load()
	r.mu.Lock()
	if other := r.flows[t.ID]; other != nil {
		r.addUfragLocked(other, t.Ufrag, t.Password)
		r.mu.Unlock()
		if other.upstream != up {
			up.Close()
		}
		return other
	}
	if reason := r.admitLocked(t); reason != dropNone {
		r.mu.Unlock()
		up.Close()
		r.drops.count(reason)
		return nil
	}
	r.open[f] = struct{}{}
	r.addUfragLocked(f, t.ID, t.Password)
	r.addUfragLocked(f, t.Ufrag, t.Password)
	e := r.takePendingLocked(t)
	f.needsSession = e == nil
	f.isStray.Store(f.needsSession && !t.Publish)
	err := f.startUpstream()
	r.mu.Unlock()

	if err != nil {
		defer f.end(err)
	}
	if e != nil {
		e.unwatch()
		f.adopt(e.session)
	}
	return f
}

// admitLocked returns dropNone if the session may open a flow.
func (r *Relay) admitLocked(t Ticket) dropReason {
	_, ended := r.ended[t.ID]
	e := r.pending[t.Ufrag]
	here := e != nil && e.session != nil
	switch {
	case r.ctx.Err() != nil, ended, r.draining && !here:
		return dropEnded
	case len(r.open) >= r.config.MaxFlows:
		return dropFull
	default:
		return dropNone
	}
}

func (f *flow) sweep(now int64) {
	f.mu.Lock()
	session := f.session
	paths := f.paths
	f.mu.Unlock()
	for _, p := range paths {
		if p.idleFor(now, pathTimeout) {
			f.relay.dropPath(p)
		}
	}
	if session != nil {
		f.report(session)
	} else {
		f.endIfRevoked()
		f.endIfStranded(now)
	}
	alertAt := f.alertAt.Load()
	switch {
	case alertAt != 0 && now-alertAt > int64(alertGrace):
		f.end(nil)
	case now-f.lastSeen.Load() > int64(idleTimeout):
		f.end(errIdle)
	default:
	}
}

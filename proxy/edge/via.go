package edge

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"net"
	"sync/atomic"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/inet/fence"
	"srsx/proxy/origin/health"
	"srsx/proxy/session/failover"
	"srsx/proxy/session/follow"
)

// Peer is a proxy that an edge can fetch from.
type Peer struct {
	Name      string
	Endpoints lb.Endpoints
	RoundTrip time.Duration // from this edge; 0: unknown
}

// endpoints returns the peer's endpoints for a protocol. WebRTC signalling uses the API.
func (p Peer) endpoints(protocol lb.Protocol) []string {
	if protocol == lb.RTC {
		protocol = lb.API
	}
	return p.Endpoints.Of(protocol)
}

func (p Peer) key() health.Key { return health.Key{Origin: lb.OriginID(p.Name)} }

// Via is a [proxy.Opener] that routes players through a near proxy peer, the same one for each stream.
// Without a reachable peer they go straight to the origin, as publishers always do.
type Via struct {
	opener proxy.Opener
	peers  func() []Peer // the live ones

	line    health.Line
	records health.Records // of the peers, by name
}

// NewVia wraps an opener, which still admits and places the sessions.
func NewVia(opener proxy.Opener, peers func() []Peer) *Via {
	return &Via{opener: opener, peers: peers}
}

// Open implements [proxy.Opener].
func (v *Via) Open(ctx context.Context, r proxy.Request) (proxy.Session, error) {
	if r.Publish || r.Shared {
		return v.opener.Open(ctx, r)
	}
	r.Indirect = true
	session, err := v.opener.Open(ctx, r)
	if err != nil {
		return nil, err
	}
	d := &viaSession{Session: session, via: v, request: r}
	d.peer.Store(v.choose(r))
	if r.Movable && d.peer.Load() != nil {
		// A peer changes origins for its clients and reports a failure. This session only keeps its lease up to date.
		d.lease = follow.Lease(session, failover.Config{StallLimit: follow.StallLimit}, func(error) {})
	}
	return d, nil
}

// choose returns a stream's peer in the nearest site, or nil. Rendezvous hashing moves the fewest streams
// when peers come and go.
func (v *Via) choose(r proxy.Request) *Peer {
	var best *Peer
	var bestScore uint64
	for _, p := range lb.Nearest(v.usable(r.Protocol), func(p Peer) time.Duration { return p.RoundTrip }) {
		h := fnv.New64a()
		_, _ = fmt.Fprint(h, r.Stream, " ", p.Name) // never fails
		if score := mix(h.Sum64()); best == nil || score > bestScore {
			best = &p
			bestScore = score
		}
	}
	return best
}

// usable returns the peers that serve a protocol and have not failed recently.
func (v *Via) usable(protocol lb.Protocol) (peers []Peer) {
	for _, p := range v.peers() {
		if len(p.endpoints(protocol)) > 0 && v.records.Trouble(p.key(), lb.Stream{}) == health.None {
			peers = append(peers, p)
		}
	}
	return peers
}

// mix is the finalizer of splitmix64. FNV alone spreads similar names poorly.
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// viaSession is a session that connects to a peer instead of the origin.
type viaSession struct {
	proxy.Session

	via     *Via
	request proxy.Request
	peer    atomic.Pointer[Peer]      // nil: the origin itself
	lease   *follow.Follower          // nil if it has never gone through a peer
	changed atomic.Pointer[func()]    // see Watch
	kept    atomic.Pointer[lb.Origin] // the silent peer, as its connection knows it; may be nil
}

// Origin presents the peer as an origin, without the real origin's settings. It keeps the real
// incarnation, which shows whether the stream has moved.
func (d *viaSession) Origin() lb.Origin {
	if kept := d.kept.Load(); kept != nil { // a move behind the peer must not look like its restart
		return *kept
	}

	if peer := d.peer.Load(); peer != nil {
		return lb.Origin{ID: lb.OriginID(peer.Name), Incarnation: d.Session.Origin().Incarnation, Endpoints: peer.Endpoints}
	}
	return d.Session.Origin()
}

// Dial tries the peers in turn, then the origin.
func (d *viaSession) Dial(ctx context.Context) (net.Conn, error) {
	for {
		peer := d.peer.Load()
		if peer == nil {
			return d.Session.Dial(ctx)
		}
		conn, err := d.dialPeer(ctx, peer)
		if err == nil {
			return conn, nil
		}
		if ctx.Err() != nil {
			return nil, fmt.Errorf("%w: %w", proxy.ErrUnreachable, err)
		}
		_ = d.Unreachable(ctx, d.Origin(), err) // never fails for a peer
	}
}

func (d *viaSession) dialPeer(ctx context.Context, peer *Peer) (net.Conn, error) {
	dialer := net.Dialer{Timeout: peerTimeout, Control: fence.Check}

	return dialer.DialContext(ctx, "tcp", peer.endpoints(d.request.Protocol)[0])
}

// DialOrigin implements [proxy.Follower]. While the session has a peer, that is its only target.
func (d *viaSession) DialOrigin(ctx context.Context, origin lb.Origin) (net.Conn, error) {
	if peer := d.peer.Load(); peer != nil {
		return d.dialPeer(ctx, peer)
	}

	return d.Session.DialOrigin(ctx, origin)
}

// Joined implements [proxy.Follower].
func (d *viaSession) Joined(origin lb.Origin, err error) {
	if d.peer.Load() == nil {
		d.Session.Joined(origin, err)
	}
}

// Unreachable switches to another peer.
func (d *viaSession) Unreachable(ctx context.Context, dialed lb.Origin, cause error) error {
	peer := d.peer.Load()
	if peer == nil {
		return d.Session.Unreachable(ctx, dialed, cause)
	}
	d.via.records.Handle(peer.key(), health.Event{Kind: health.Unreached, Err: cause})
	next := d.via.choose(d.request)
	d.peer.Store(next)
	if next == nil && d.lease != nil { // the pull follows the origins itself from now on
		d.lease.Stop()
		if changed := d.changed.Load(); changed != nil {
			d.Session.Watch(*changed)
		}
	}
	return nil
}

// Watch implements [proxy.Follower]. The targets change only once no peer is left.
func (d *viaSession) Watch(changed func()) {
	d.changed.Store(&changed)
	if d.peer.Load() == nil {
		d.Session.Watch(changed)
	}
}

// Targets implements [proxy.Follower].
func (d *viaSession) Targets() proxy.Targets {
	if d.peer.Load() == nil {
		return d.Session.Targets()
	}
	return proxy.Targets{{Origin: d.Origin(), Role: proxy.Live}}
}

// Recover implements [proxy.Follower]. A healthy peer that closes has already tried all origins. A silent one is kept
// unless it has failed, because the media may only be held up on this edge's own line.
func (d *viaSession) Recover(ctx context.Context, from lb.Origin, cause error) error {
	if d.peer.Load() == nil {
		return d.Session.Recover(ctx, from, cause)
	}

	if errors.Is(cause, follow.ErrClosedEarly) {
		failure := d.via.line.Check(ctx, from, nil)
		if failure != nil && ctx.Err() == nil {
			return d.Unreachable(ctx, from, failure)
		}
	}

	if !errors.Is(cause, ErrSilent) {
		return cause
	}

	others := []lb.Origin{d.Session.Origin()}
	for _, p := range d.via.peers() {
		others = append(others, lb.Origin{Endpoints: p.Endpoints})
	}

	err := d.via.line.Check(ctx, from, others)
	if err == nil || errors.Is(err, proxy.ErrLineDown) {
		d.kept.Store(&from)
		return err
	}

	return cause
}

// AwaitPublisher implements [proxy.Follower]. A peer that announces the end has already waited.
func (d *viaSession) AwaitPublisher(ended func()) (stop func()) {
	if d.peer.Load() == nil {
		return d.Session.AwaitPublisher(ended)
	}
	go ended()
	return func() {}
}

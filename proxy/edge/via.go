package edge

import (
	"context"
	"fmt"
	"hash/fnv"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"srsx/lb"
	"srsx/proxy"
)

// Peer is one in front of the origins, from whom others fetch.
type Peer struct {
	Name      string
	Endpoints lb.Endpoints
}

// serves returns where the peer is asked for a stream. WebRTC is so over the API, and the
// answer says where its media is.
func (p Peer) serves(protocol lb.Protocol) []string {
	if protocol == lb.RTC {
		protocol = lb.API
	}
	return p.Endpoints.Of(protocol)
}

// Via is a [proxy.Opener] whose players reach their streams by way of a peer: the same
// one for all who ask for a stream, as long as it can be had, and the origin itself when
// there is none. Publishers go straight to the origin.
type Via struct {
	opener proxy.Opener
	peers  func() []Peer // that are there

	mu    sync.Mutex
	avoid map[string]time.Time // guarded by mu; until when, by name
}

// NewVia returns an opener of sessions that opener admits and places.
func NewVia(opener proxy.Opener, peers func() []Peer) *Via {
	return &Via{opener: opener, peers: peers, avoid: make(map[string]time.Time)}
}

// Open implements [proxy.Opener].
func (v *Via) Open(ctx context.Context, r proxy.Request) (proxy.Session, error) {
	session, err := v.opener.Open(ctx, r)
	if err != nil || r.Publish || r.Shared {
		return session, err
	}
	d := &detour{Session: session, via: v, request: r}
	d.peer.Store(v.choose(r))
	return d, nil
}

const (
	peerTimeout = 2 * time.Second // for a connection
	avoidTime   = 5 * time.Second // after one that failed
)

// choose returns the peer for a stream, by rendezvous hashing: one that comes or goes
// changes it for as few streams as it must. nil: there is none.
func (v *Via) choose(r proxy.Request) *Peer {
	v.mu.Lock()
	defer v.mu.Unlock()
	var best *Peer
	var most uint64
	for _, p := range v.peers() {
		if until, failed := v.avoid[p.Name]; failed {
			if time.Now().Before(until) {
				continue
			}
			delete(v.avoid, p.Name)
		}
		if len(p.serves(r.Protocol)) == 0 {
			continue
		}
		h := fnv.New64a()
		_, _ = fmt.Fprint(h, r.Stream, " ", p.Name) // never fails
		if score := mix(h.Sum64()); best == nil || score > most {
			best, most = &p, score
		}
	}
	return best
}

// mix spreads what differs in the last bytes only, as names do, over all bits (the
// finalizer of splitmix64).
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// detour is a session that leads to a peer.
type detour struct {
	proxy.Session

	via     *Via
	request proxy.Request
	peer    atomic.Pointer[Peer] // nil: the origin itself
}

// Origin returns the peer as if it were an origin: what is configured for the stream's own,
// such as the paths of its API, does not hold for the peer. The incarnation is the
// stream's own: by it one sees whether the stream has moved.
func (d *detour) Origin() lb.Origin {
	if peer := d.peer.Load(); peer != nil {
		return lb.Origin{ID: lb.OriginID(peer.Name), Incarnation: d.Session.Origin().Incarnation, Endpoints: peer.Endpoints}
	}
	return d.Session.Origin()
}

// Dial connects to the peer, to another when it cannot be had, or to the origin.
func (d *detour) Dial(ctx context.Context) (net.Conn, error) {
	for {
		peer := d.peer.Load()
		if peer == nil {
			return d.Session.Dial(ctx)
		}
		dialer := net.Dialer{Timeout: peerTimeout}
		conn, err := dialer.DialContext(ctx, "tcp", peer.serves(d.request.Protocol)[0])
		if err == nil {
			return conn, nil
		}
		if ctx.Err() != nil {
			return nil, fmt.Errorf("%w: %w", proxy.ErrUnreachable, err)
		}
		_ = d.Unreachable(ctx, err) // there is always another way
	}
}

// Unreachable implements [proxy.Session]: it is the peer that could not be had.
func (d *detour) Unreachable(ctx context.Context, cause error) error {
	peer := d.peer.Load()
	if peer == nil {
		return d.Session.Unreachable(ctx, cause)
	}
	d.via.mu.Lock()
	d.via.avoid[peer.Name] = time.Now().Add(avoidTime)
	d.via.mu.Unlock()
	d.peer.Store(d.via.choose(d.request))
	return nil
}

package access

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/session/sessions"
)

// A client may reconnect with a signed address that has expired meanwhile. For that, each peer
// remembers the visits: which IP address has used which signature. A visit lasts while that address
// has a session of the stream, and for Config.Reconnect afterwards. Peers announce their visits in
// advance, because the usual cause of a reconnect is that the peer has died.
//
// For an HLS viewer, the ID of a stream key that expires counts as a signature.

const callVisits = group.Call[[]notice, group.Nothing](group.Visits)

const (
	maxVisits        = 1 << 17                // about 25 MB; then the oldest are forgotten
	renewals         = 4                      // within Config.Reconnect
	announceInterval = 250 * time.Millisecond // at least; batches the visits
	announceTimeout  = time.Second
)

// visit holds two digests, so it reveals neither signature nor client.
type visit struct {
	Client    string `json:"c"` // see clientDigest
	Signature string `json:"s"`
}

func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:12])
}

func clientDigest(addr netip.Addr, stream lb.Stream, publish bool) string {
	return digest(fmt.Sprint(addr, stream, publish))
}

func visitOf(r proxy.Request, signature string) visit {
	return visit{clientDigest(r.Client.Addr(), r.Stream, r.Publish), digest(signature)}
}

// notice tells another process how much longer a visit lasts.
type notice struct {
	visit
	Left time.Duration `json:"l"`
}

// savedVisits is the state of a hot restart.
type savedVisits struct {
	Visits []notice `json:"visits"`
}

type visits struct {
	changed chan struct{} // wakes Run

	mu      sync.Mutex
	ends    simplelru.LRUCache[visit, time.Time] // guarded by mu
	pending []notice                             // guarded by mu; to announce
}

func newVisits() *visits {
	ends, _ := simplelru.NewLRU[visit, time.Time](maxVisits, nil) // fails only for a size below 1
	return &visits{ends: ends, changed: make(chan struct{}, 1)}
}

// left returns how much longer a visit lasts: 0 or less if it does not.
func (v *visits) left(key visit) time.Duration {
	v.mu.Lock()
	defer v.mu.Unlock()
	end, _ := v.ends.Peek(key)
	return time.Until(end)
}

// begin starts or renews a visit at this peer. The session may end just before the next renewal.
func (v *visits) begin(key visit, reconnect time.Duration) {
	n := notice{key, reconnect + reconnect/renewals}
	v.extend(n)
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.pending) < maxVisits {
		v.pending = append(v.pending, n)
	}
	jobs.Signal(v.changed)
}

func (v *visits) extend(n notice) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if end, _ := v.ends.Peek(n.visit); time.Until(end) < n.Left {
		v.ends.Add(n.visit, time.Now().Add(n.Left))
	}
}

// current returns the visits that last, and forgets the others.
func (v *visits) current() (list []notice) {
	v.mu.Lock()
	defer v.mu.Unlock()
	now := time.Now()
	for _, key := range v.ends.Keys() {
		if end, _ := v.ends.Peek(key); end.After(now) {
			list = append(list, notice{key, end.Sub(now)})
		} else {
			v.ends.Remove(key)
		}
	}
	return list
}

// renew renews the visits of clients with an open session.
func (v *visits) renew(open func() []sessions.Info, reconnect time.Duration) {
	list := v.current()
	if len(list) == 0 {
		return
	}
	present := make(map[string]bool)
	for _, s := range open() {
		if s.Kind != proxy.KindPull { // it keeps the address of its first viewer
			present[clientDigest(s.Client.Addr(), s.Stream, s.Publish)] = true
		}
	}
	for _, n := range list {
		if present[n.Client] {
			v.begin(n.visit, reconnect)
		}
	}
}

func (v *visits) takePending() (list []notice) {
	v.mu.Lock()
	defer v.mu.Unlock()
	list = v.pending
	v.pending = nil
	return list
}

// Run renews and announces the visits of the open sessions until ctx ends.
func (g *Guard) Run(ctx context.Context, open func() []sessions.Info) error {
	renewed := time.Now()
	untilRenewal := func() time.Duration {
		reconnect := g.policy.Load().reconnect
		if reconnect <= 0 {
			return jobs.Never
		}

		return reconnect/renewals - time.Since(renewed)
	}

	jobs.Run(ctx, jobs.Job{
		Name: "access.visits", Next: untilRenewal, Wake: g.visits.changed, Pause: announceInterval,
		Do: jobs.Func(func(ctx context.Context) {
			if untilRenewal() <= 0 {
				renewed = time.Now()
				g.visits.renew(open, g.policy.Load().reconnect)
			}

			g.announce(ctx, g.visits.takePending())
		}),
	})

	return nil
}

// PassOnVisits is for a peer that stops. In a rolling restart, the others may have forgotten all visits since their last
// renewal. It takes a second at most.
func (g *Guard) PassOnVisits(ctx context.Context) { g.announce(ctx, g.visits.current()) }

// announce sends visits to their keepers, or to all peers. The next renewal makes up for a lost message.
func (g *Guard) announce(ctx context.Context, list []notice) {
	const perMessage = 10_000 // about 800 KB

	peers := g.peers.Group
	if peers.IsSingle() || len(list) == 0 {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, announceTimeout)
	defer cancel()

	var sending sync.WaitGroup
	defer sending.Wait()

	send := func(to group.Peers, notices []notice) {
		for part := range slices.Chunk(notices, perMessage) {
			sending.Go(func() { callVisits.Tell(ctx, to, part) })
		}
	}

	if points := g.points(); points == nil {
		send(peers.Others(), list)
	} else {
		for keeper, notices := range byKeeper(points, list) {
			send(peers.Only(keeper), notices)
		}
	}
}

func byKeeper(points []point, list []notice) map[group.Member][]notice {
	notices := make(map[group.Member][]notice)
	for _, n := range list {
		for _, keeper := range keepersOf(points, n.visit) {
			notices[keeper] = append(notices[keeper], n)
		}
	}

	return notices
}

func (g *Guard) hearVisits(list []notice) group.Nothing {
	for _, n := range list {
		if n.Left > 0 {
			g.visits.extend(n)
		}
	}

	return group.Nothing{}
}

// Save returns all visits, for [Guard.Load] of the next process in a hot restart.
func (g *Guard) Save() []byte {
	saved, _ := json.Marshal(savedVisits{g.visits.current()}) // cannot fail

	return saved
}

// Load adds the visits that another process has saved, if there are any.
func (g *Guard) Load(saved []byte) {
	var s savedVisits
	if lb.DecodeJSON(saved, &s) == nil {
		g.hearVisits(s.Visits)
	}
}

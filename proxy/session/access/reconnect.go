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
	"srsx/proxy"
	"srsx/proxy/session/sessions"
)

// A client may reconnect with a signed address that has expired meanwhile. For that, each peer
// remembers the visits: which IP address has used which signature. A visit lasts while that address
// has a session of the stream, and for Config.Reconnect afterwards. Peers announce their visits in
// advance, because the usual cause of a reconnect is that the peer has died.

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

// announcement is the message between peers, and the state of a hot restart.
type announcement struct {
	Visits []notice `json:"visits"`
}

type visits struct {
	changed chan struct{} // wakes Run

	mu      sync.Mutex
	ends    *simplelru.LRU[visit, time.Time] // guarded by mu
	pending []notice                         // guarded by mu; to announce
}

func newVisits() *visits {
	ends, _ := simplelru.NewLRU[visit, time.Time](maxVisits, nil) // fails only for a size below 1
	return &visits{ends: ends, changed: make(chan struct{}, 1)}
}

func (v *visits) wake() {
	select {
	case v.changed <- struct{}{}:
	default:
	}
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
	v.wake()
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
		if s.Kind != "pull" { // it keeps the address of its first viewer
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
	for renewed := time.Now(); ctx.Err() == nil; {
		reconnect := g.policy.Load().reconnect
		var due <-chan time.Time
		if reconnect > 0 {
			due = time.After(reconnect/renewals - time.Since(renewed))
		}
		select {
		case <-ctx.Done():
		case <-g.visits.changed:
		case renewed = <-due:
			g.visits.renew(open, reconnect)
		}
		g.announce(ctx, g.visits.takePending())
	}
	return nil
}

// announce sends visits to their keepers, or to all peers. The next renewal makes up for a lost message.
func (g *Guard) announce(ctx context.Context, list []notice) {
	const perMessage = 10_000 // about 800 KB
	if g.peers.Ask == nil || len(list) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, announceTimeout)
	defer cancel()
	var sending sync.WaitGroup
	defer sending.Wait()
	for keeper, notices := range g.byKeeper(list) {
		for part := range slices.Chunk(notices, perMessage) {
			sending.Go(func() { g.send(ctx, keeper, encode(part)) })
		}
	}
	select {
	case <-ctx.Done():
	case <-time.After(announceInterval):
	}
}

// allPeers stands for the keepers of a small cluster.
const allPeers = ""

func (g *Guard) byKeeper(list []notice) map[string][]notice {
	points := g.points()
	if points == nil {
		return map[string][]notice{allPeers: list}
	}
	groups := make(map[string][]notice)
	for _, n := range list {
		for _, keeper := range keepersOf(points, n.visit) {
			groups[keeper] = append(groups[keeper], n)
		}
	}
	return groups
}

func (g *Guard) send(ctx context.Context, keeper string, message []byte) {
	if keeper != allPeers {
		g.peers.AskOne(ctx, keeper, message)
		return
	}
	for range g.peers.Ask(ctx, message) { // the answers are empty
	}
}

func encode(list []notice) []byte {
	message, _ := json.Marshal(announcement{list}) // cannot fail
	return message
}

// Save returns all visits, for [Guard.Answer] of the next process in a hot restart.
func (g *Guard) Save() []byte { return encode(g.visits.current()) }

// Answer stores the visits of another process, or looks up a visit or a token for it.
// It returns nil for other messages.
func (g *Guard) Answer(message []byte) []byte {
	if g.store(message) {
		return []byte("{}")
	}
	var q question
	if json.Unmarshal(message, &q) != nil {
		return nil
	}
	if q.Token != "" {
		return g.answerToken(q.Token)
	}
	if q.Visit == nil {
		return nil
	}
	return encode([]notice{{*q.Visit, max(0, g.visits.left(*q.Visit))}})
}

// store reports whether the message is an announcement.
func (g *Guard) store(message []byte) bool {
	var a announcement
	if lb.DecodeJSON(message, &a) != nil || a.Visits == nil {
		return false
	}
	for _, n := range a.Visits {
		if n.Left > 0 {
			g.visits.extend(n)
		}
	}
	return true
}

package gossip

import (
	"cmp"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"srsx/cluster/internal/async"
	"srsx/cluster/internal/throttle"
)

// roster is the member list, including peers that memberlist has already dropped. Its methods run
// under memberlist's lock and must not call memberlist.
type roster struct {
	log        *slog.Logger
	refusalLog *throttle.Throttle
	changed    chan struct{} // see Gossip.Changed
	twins      chan Member   // see Gossip.Twins
	unsaved    atomic.Bool   // the peers file is out of date

	mu            sync.Mutex // guards the fields below; all maps are by peer id
	self          Member
	known         map[string]*record // without self
	departed      map[string]departure
	tooOld        map[string]Member // Alive if this run has refused it, Failed if only the peers file tells of it
	refusals      simplelru.LRUCache[string, refusal]
	lastJoin      time.Time // of another peer
	staleAddrSeen time.Time // when a peer last listed the address of our previous run
	namesake      Member    // see Gossip.Namesake
	namesakeSeen  time.Time
}

type record struct {
	Member
	live    bool // alive according to memberlist
	foreign bool // joined another cluster
}

func newRoster(self Member, log *slog.Logger) *roster {
	refusals, _ := simplelru.NewLRU[string, refusal](maxRefusals, nil) // the size is valid
	return &roster{
		log:        log,
		refusalLog: throttle.New(refusalLogInterval),
		changed:    make(chan struct{}, 1),
		twins:      make(chan Member, 1),
		self:       self,
		known:      make(map[string]*record),
		departed:   make(map[string]departure),
		tooOld:     make(map[string]Member),
		refusals:   refusals,
	}
}

// others returns the matching peers, except this one and those of other clusters.
func (r *roster) others(match func(*record) bool) []Member {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.othersLocked(match)
}

func (r *roster) othersLocked(match func(*record) bool) (members []Member) {
	for _, k := range r.known {
		if !k.foreign && match(k) {
			members = append(members, k.Member)
		}
	}
	return members
}

func anyRecord(*record) bool        { return true }
func isLive(k *record) bool         { return k.live } // even after a forced leave
func isFailed(k *record) bool       { return k.State == Failed }
func recentlyFailed(k *record) bool { return isFailed(k) && time.Since(k.Since) < recentFailureWindow }

// restore adds the members saved by an earlier run.
func (r *roster) restore(saved []Member) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	for _, m := range saved {
		if m.ID == r.self.ID || m.check() != nil {
			continue
		}
		if m.State == Left {
			r.departed[m.ID] = departure{epoch: m.Epoch, at: m.Since}
		} else {
			// Count its absence from now: this peer observed nothing while it was down.
			m.State = Failed
			m.Since = now
			if m.CheckRelease() != nil {
				r.tooOld[m.ID] = m
			}
		}
		r.known[m.ID] = &record{Member: m}
	}
}

// alive records the metadata and address of a peer that memberlist reaches.
func (r *roster) alive(m Member) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if m.ID == r.self.ID {
		r.self.Gossip = m.Gossip
		return
	}
	k := cmp.Or(r.known[m.ID], &record{})
	r.known[m.ID] = k
	k.live = true
	k.foreign = false
	k.Meta = m.Meta
	k.Gossip = m.Gossip
	if d, out := r.departed[m.ID]; out && m.Epoch <= d.epoch {
		r.setState(k, Left)
		return
	}
	delete(r.departed, m.ID)
	if k.State != Alive {
		r.lastJoin = time.Now()
	}
	r.setState(k, Alive)
}

// unreachable records that memberlist has lost a peer.
func (r *roster) unreachable(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	k, ok := r.known[id]
	if !ok {
		return
	}
	k.live = false
	switch {
	case k.State != Alive:
	case k.Leaving:
		r.departLocked(id, k.Epoch)
	default:
		r.setState(k, Failed)
	}
}

// depart records departures, given as epochs by peer id.
func (r *roster) depart(epochs map[string]uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, epoch := range epochs {
		r.departLocked(id, epoch)
	}
}

func (r *roster) departLocked(id string, epoch uint64) {
	if d, ok := r.departed[id]; ok && d.epoch >= epoch {
		return
	}
	r.departed[id] = departure{epoch: epoch, at: time.Now()}
	if id == r.self.ID && r.removedLocked() {
		r.log.Error("this peer was declared gone; start it again to rejoin", "event", "removed", "next", "restart it")
	}
	if k, ok := r.known[id]; ok && k.Epoch <= epoch {
		r.setState(k, Left)
	}
}

// setState completes a change of k and signals it. The caller holds r.mu.
func (r *roster) setState(k *record, state State) {
	if k.State != state {
		k.State = state
		k.Since = time.Now()
	}
	r.unsaved.Store(true)
	async.TrySend(r.changed, struct{}{})
}

// update changes this peer's metadata, unless the result cannot be encoded.
func (r *roster) update(change func(*Meta)) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := r.self.Meta
	change(&next)
	next.ID = r.self.ID
	next.Epoch = r.self.Epoch
	if _, err := next.encode(); err != nil {
		return err
	}
	r.self.Meta = next
	for _, k := range r.known {
		r.disownIfForeign(k)
	}
	return nil
}

// disownIfForeign hides a peer that joined another cluster. memberlist still sees it alive.
func (r *roster) disownIfForeign(k *record) {
	ours := r.clusterLocked()
	if k.foreign || ours == "" || k.Cluster == "" || k.Cluster == ours {
		return
	}
	k.foreign = true
	if k.State == Alive {
		r.setState(k, Failed)
	}
}

// clusterLocked returns this peer's cluster. A newcomer adopts the first one it meets, so that it
// cannot bridge two clusters.
func (r *roster) clusterLocked() string {
	if r.self.Cluster != "" {
		return r.self.Cluster
	}
	for _, k := range r.known {
		if k.live && !k.foreign && k.Cluster != "" {
			return k.Cluster
		}
	}
	return ""
}

func (r *roster) size() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.known)
}

func (r *roster) own() Member {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.self
}

// get returns the peer with an id, which may be this one.
func (r *roster) get(id string) (Member, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if id == r.self.ID {
		return r.self, true
	}
	if k, ok := r.known[id]; ok && !k.foreign {
		return k.Member, true
	}
	return Member{}, false
}

// churn reports whether a peer joined recently, and whether others still list our old address.
// They accept the new one only after the old one has timed out, so we have to keep offering it.
func (r *roster) churn() (settling, moved bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Since(r.lastJoin) < settleWindow, time.Since(r.staleAddrSeen) < movedWindow
}

// departures returns the departures in wire format.
func (r *roster) departures() []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	return encodeDepartures(r.departed)
}

// prune drops expired records.
func (r *roster) prune(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.known, func(_ string, k *record) bool {
		longFailed := k.State == Failed && now.Sub(k.Since) > failedTTL
		longLeft := k.State == Left && now.Sub(k.Since) > leftTTL
		expired := longFailed || longLeft
		old := expired && !k.live
		if old {
			r.unsaved.Store(true)
		}
		return old
	})
	maps.DeleteFunc(r.tooOld, func(_ string, m Member) bool { return now.Sub(m.Since) > failedTTL })
	maps.DeleteFunc(r.departed, func(id string, d departure) bool {
		k, ok := r.known[id]
		gone := !ok || !k.live
		return now.Sub(d.at) > failedTTL && gone
	})
}

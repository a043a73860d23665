package gossip

import (
	"cmp"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// How long absent peers stay listed.
const (
	failedTTL = 72 * time.Hour // as long as a stopped peer stays a member
	leftTTL   = time.Hour      // long enough to be read in `srsx members`
)

// roster is the member list, including peers that memberlist has already dropped. Its methods run
// under memberlist's lock and must not call memberlist.
type roster struct {
	log    *slog.Logger
	events *queue

	mu            sync.Mutex
	self          Member             // guarded by mu, as all below
	known         map[string]*record // by id, without self
	departed      map[string]departure
	refusals      map[string]*refusal // by what was refused
	changed       bool                // since the last call of takeChanged
	lastJoin      time.Time           // when somebody was last seen who was not there before
	staleAddrSeen time.Time           // when another address last spoke in our name, an older run
}

type record struct {
	Member
	live    bool // alive according to memberlist
	foreign bool // joined another cluster
}

func newRoster(self Member, log *slog.Logger) *roster {
	return &roster{
		log:      log,
		events:   newQueue(),
		self:     self,
		known:    make(map[string]*record),
		departed: make(map[string]departure),
		refusals: make(map[string]*refusal),
	}
}

// members returns everyone known, this peer included, ordered by name.
func (r *roster) members() []Member {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := []Member{r.self}
	for _, k := range r.known {
		if !k.foreign {
			all = append(all, k.Member)
		}
	}
	slices.SortFunc(all, func(a, b Member) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	return all
}

// restore adds the members saved by an earlier run.
func (r *roster) restore(remembered []Member) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	for _, m := range remembered {
		if m.ID == r.self.ID || m.check() != nil {
			continue
		}
		if m.State == Left {
			r.departed[m.ID] = departure{epoch: m.Epoch, at: m.Since}
		} else {
			// Count its absence from now: this peer observed nothing while it was down.
			m.State, m.Since = Failed, now
		}
		r.known[m.ID] = &record{Member: m}
	}
}

// alive takes in what a peer that memberlist reaches says of itself.
func (r *roster) alive(meta Meta, at netip.AddrPort) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if meta.ID == r.self.ID {
		r.self.Gossip = at
		return
	}
	now := time.Now()
	k, ok := r.known[meta.ID]
	if !ok {
		k = &record{}
		r.known[meta.ID] = k
	}
	was := k.Member
	k.live, k.foreign = true, false
	k.Meta, k.Gossip = meta, at
	if d, out := r.departed[meta.ID]; out && meta.Epoch <= d.epoch {
		if k.State != Left {
			k.State, k.Since = Left, now
		}
		return
	}
	delete(r.departed, meta.ID)
	if k.State != Alive {
		k.State, k.Since = Alive, now
		r.lastJoin = now
		r.emit(Event{Kind: Joined, Member: k.Member, Was: was})
	} else if k.Member != was {
		r.emit(Event{Kind: Updated, Member: k.Member, Was: was})
	}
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
	if k.State != Alive {
		return
	}
	if k.Leaving {
		r.departLocked(id, k.Epoch)
		return
	}
	r.fail(k)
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
	now := time.Now()
	r.departed[id] = departure{epoch: epoch, at: now}
	r.changed = true
	if id == r.self.ID && epoch >= r.self.Epoch && !r.self.Leaving {
		r.log.Error("this peer was declared gone; start it again to rejoin")
	}
	k, ok := r.known[id]
	if !ok || k.Epoch > epoch || k.State == Left {
		return
	}
	was := k.Member
	k.State, k.Since = Left, now
	r.emit(Event{Kind: HasLeft, Member: k.Member, Was: was})
}

func (r *roster) fail(k *record) {
	was := k.Member
	k.State, k.Since = Failed, time.Now()
	r.emit(Event{Kind: HasFailed, Member: k.Member, Was: was})
}

func (r *roster) emit(e Event) {
	r.changed = true
	r.events.put(e)
}

// update changes what this peer says of itself and returns it encoded.
func (r *roster) update(change func(*Meta)) ([]byte, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := r.self.Meta
	change(&next)
	next.ID, next.Epoch = r.self.ID, r.self.Epoch // who and which run this is does not change
	encoded, err := next.encode()
	if err != nil {
		return nil, err
	}
	r.self.Meta = next
	for _, k := range r.known {
		r.disownIfForeign(k)
	}
	return encoded, nil
}

// disownIfForeign hides a peer that joined another cluster. memberlist still sees it alive.
func (r *roster) disownIfForeign(k *record) {
	ours := r.clusterLocked()
	if k.foreign || ours == "" || k.Cluster == "" || k.Cluster == ours {
		return
	}
	k.foreign = true
	if k.State == Alive {
		r.fail(k)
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

// live returns the others that memberlist reaches, also those that are declared
// gone and run on.
func (r *roster) live() []Member {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.liveLocked()
}

func (r *roster) liveLocked() (live []Member) {
	for _, k := range r.known {
		if k.live && !k.foreign {
			live = append(live, k.Member)
		}
	}
	return live
}

func (r *roster) own() Member {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.self
}

// find looks up another peer by name or id. A reused name means its current holder.
func (r *roster) find(nameOrID string) (Member, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if k, ok := r.known[nameOrID]; ok {
		return k.Member, true
	}
	var found Member
	for _, k := range r.known {
		if k.Name == nameOrID && !k.foreign && (found.ID == "" || found.State == Left) {
			found = k.Member
		}
	}
	return found, found.ID != ""
}

// missed returns where those were last seen who should be here.
func (r *roster) missed() []netip.AddrPort {
	r.mu.Lock()
	defer r.mu.Unlock()
	var addrs []netip.AddrPort
	for _, k := range r.known {
		if k.State == Failed && !k.foreign && k.Gossip.IsValid() {
			addrs = append(addrs, k.Gossip)
		}
	}
	return addrs
}

// missing reports whether somebody has failed a moment ago.
func (r *roster) missing() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, k := range r.known {
		if k.State == Failed && !k.foreign && time.Since(k.Since) < missedFor {
			return true
		}
	}
	return false
}

// settling reports whether a peer joined recently.
func (r *roster) settling() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Since(r.lastJoin) < settleFor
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
		old := !k.live && (k.State == Failed && now.Sub(k.Since) > failedTTL || k.State == Left && now.Sub(k.Since) > leftTTL)
		r.changed = r.changed || old
		return old
	})
	maps.DeleteFunc(r.departed, func(id string, d departure) bool {
		k, ok := r.known[id]
		return now.Sub(d.at) > failedTTL && (!ok || !k.live)
	})
	maps.DeleteFunc(r.refusals, func(_ string, f *refusal) bool { return now.Sub(f.last) > refusalTTL })
}

// takeChanged returns what to remember if it has changed since the last call.
func (r *roster) takeChanged() (remember []Member, changed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.changed {
		return nil, false
	}
	r.changed = false
	for _, k := range r.known {
		if !k.foreign {
			remember = append(remember, k.Member)
		}
	}
	slices.SortFunc(remember, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
	return remember, true
}

package gossip

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"srsx/cluster/internal/async"
)

// Reasons to refuse a peer.
var (
	errOtherCluster = errors.New("belongs to another cluster")
	errNameTaken    = errors.New("name is taken")
	errSelf         = errors.New("that is this peer itself")
)

const maxRefusals = 64

// refusal is the latest reason why a peer and this one could not join.
type refusal struct {
	text string
	at   time.Time
}

// admit returns an error if the peer belongs to another cluster or its name is taken.
func (r *roster) admit(m Member) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if m.ID == r.self.ID {
		return nil
	}
	if err := r.checkClusterLocked(m); err != nil {
		if k, ok := r.known[m.ID]; ok {
			k.Cluster = m.Cluster
			r.disownIfForeign(k)
		}
		return err
	}
	if holder, taken := r.holderLocked(m); taken {
		return r.refuseNameLocked(m, holder)
	}
	return nil
}

func (r *roster) checkClusterLocked(m Member) error {
	ours := r.clusterLocked()
	if ours == "" || m.Cluster == "" || m.Cluster == ours {
		return nil
	}
	text := fmt.Sprintf("%s at %s belongs to cluster %s, this peer to %s", m.Name, m.Gossip, m.Cluster, ours)
	r.refuseLocked(m.ID, text, joinAsEmpty)
	return fmt.Errorf("%w: %s", errOtherCluster, text)
}

// holderLocked returns the peer that keeps m from using its name. A failed peer may return, so it
// yields only to a peer without data. Both are then listed, until the leader has chosen one.
func (r *roster) holderLocked(m Member) (Member, bool) {
	if m.Name == r.self.Name {
		return r.self, true
	}
	if k, ok := r.known[m.ID]; ok && k.Name == m.Name && k.State != Left {
		return Member{}, false
	}
	for _, k := range r.known {
		replaced := k.State == Failed && m.Cluster == ""
		outranked := k.Cluster == "" && m.Cluster != ""
		yields := replaced || outranked
		if k.Name == m.Name && k.State != Left && !k.foreign && !yields {
			return k.Member, true
		}
	}
	return Member{}, false
}

func (r *roster) refuseNameLocked(m, holder Member) error {
	if holder.ID == r.self.ID {
		r.namesake = m
		r.namesakeSeen = time.Now()
	}
	if m.Gossip == holder.Gossip && holder.State == Alive { // one of them is dead, and will soon have failed
		return fmt.Errorf("%w by the previous %s at this address, until the others notice its death", errNameTaken, m.Name)
	}
	text := fmt.Sprintf("two peers are called %s, at %s and at %s", m.Name, holder.Gossip, m.Gossip)
	if holder.State == Failed {
		text += "; the first has failed; if it will not return: srsx force-leave " + holder.Name
	} else {
		text += "; an empty peer replaces a dead one within seconds; if both run, give one another -node"
	}
	r.refuseLocked(m.ID, text, checkSettings)
	return fmt.Errorf("%w: %s", errNameTaken, text)
}

// Namesake returns another peer that was recently reported alive under this peer's name. It is
// not among the members.
func (g *Gossip) Namesake() (Member, bool) {
	g.roster.mu.Lock()
	defer g.roster.mu.Unlock()
	return g.roster.namesake, time.Since(g.roster.namesakeSeen) < namesakeTTL
}

// Removed reports whether another peer has declared this run of this peer gone.
func (g *Gossip) Removed() bool {
	g.roster.mu.Lock()
	defer g.roster.mu.Unlock()
	return g.roster.removedLocked()
}

func (r *roster) removedLocked() bool {
	d, out := r.departed[r.self.ID]
	return out && d.epoch >= r.self.Epoch && !r.self.Leaving
}

// mergeWith checks the other side's member list before a join. Both sides run it.
func (r *roster) mergeWith(others []Member) error {
	if len(others) == 0 {
		return errSelf
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	// A name conflict between two groups must not stop a partition from healing. In that case admit
	// refuses only the later holder of the name.
	newcomer := len(others) == 1 || len(r.othersLocked(isLive)) == 0
	for _, m := range others {
		if err := r.checkClusterLocked(m); err != nil {
			return err
		}
		if newcomer && m.Name == r.self.Name {
			return r.refuseNameLocked(m, r.self)
		}
	}
	return nil
}

// checkIdentity notices our own id at another address. That is either our previous run, which
// has not timed out yet, or a second process with the same identity.
func (r *roster) checkIdentity(m Member) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if m.ID != r.self.ID || m.Gossip == r.self.Gossip {
		return
	}
	async.TrySend(r.twins, m)
	if m.Epoch < r.self.Epoch {
		r.staleAddrSeen = time.Now()
		return
	}
	r.refuseLocked(m.ID, fmt.Sprintf("a process at %s runs with the identity of this peer; was its data directory copied?", m.Gossip), checkSettings)
}

// Twins reports, to one reader, this peer's id at another address. Gossip cannot tell whether a
// process still runs there. Reports are dropped while the reader is busy.
func (g *Gossip) Twins() <-chan Member { return g.roster.twins }

// The operator's next steps after a refusal.
const (
	checkSettings = "give all peers the same -cluster-name, -encrypt and -tls-ca, and each its own -node and -data-dir"
	joinAsEmpty   = "these peers are in two clusters: stop the one that should join, empty its -data-dir, and start it without -bootstrap-expect"
)

func (r *roster) refuseLocked(id, text, next string) {
	r.refusals.Add(id, refusal{text, time.Now()})
	if r.refusalLog.Allow(text) {
		r.log.Warn("peer refused", "reason", text, "next", next)
	}
}

// why returns the recent reasons for refusals, or "".
func (r *roster) why() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var reasons []string
	if r.removedLocked() {
		reasons = append(reasons, "this peer was declared gone by force-leave or remove-peer; start it again to rejoin")
	}
	for _, f := range r.refusals.Values() {
		if time.Since(f.at) <= refusalTTL {
			reasons = append(reasons, f.text)
		}
	}
	slices.Sort(reasons)
	return strings.Join(reasons, "; ")
}

package gossip

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Reasons to refuse a peer.
var (
	errOtherCluster = errors.New("belongs to another cluster")
	errNameTaken    = errors.New("name is taken")
	errSelf         = errors.New("that is this peer itself")
)

const (
	refusalTTL         = time.Minute // after this time Why no longer reports a refusal
	refusalLogInterval = time.Minute // one line a minute for each refused peer
	maxRefusals        = 64
)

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
	if holder, taken := r.holderLocked(m.Name); taken && holder.ID != m.ID {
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
	r.refuseLocked(m.ID, text)
	return fmt.Errorf("%w: %s", errOtherCluster, text)
}

// holderLocked returns the member with a name. A failed peer keeps its name: it may return.
func (r *roster) holderLocked(name string) (Member, bool) {
	if name == r.self.Name {
		return r.self, true
	}
	for _, k := range r.known {
		if k.Name == name && k.State != Left && !k.foreign {
			return k.Member, true
		}
	}
	return Member{}, false
}

func (r *roster) refuseNameLocked(m, holder Member) error {
	text := fmt.Sprintf("peer %s at %s calls itself %s, as does peer %s at %s", m.ID, m.Gossip, m.Name, holder.ID, holder.Gossip)
	if holder.State == Failed {
		text += ", which has failed; if it will not return: srsx force-leave " + holder.Name
	} else {
		text += "; give one of them another -node"
	}
	r.refuseLocked(m.ID, text)
	return fmt.Errorf("%w: %s", errNameTaken, text)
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
	switch {
	case m.ID != r.self.ID || m.Gossip == r.self.Gossip:
	case m.Epoch < r.self.Epoch:
		r.staleAddrSeen = time.Now()
	default:
		r.refuseLocked(m.ID, fmt.Sprintf("a process at %s runs with the identity of this peer; was its data directory copied?", m.Gossip))
	}
}

func (r *roster) refuseLocked(id, text string) {
	r.refusals.Add(id, refusal{text, time.Now()})
	if r.refusalLog.Allow(text) {
		r.log.Error("peer refused", "reason", text)
	}
}

// why returns the recent reasons for refusals, or "".
func (r *roster) why() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var reasons []string
	if d, out := r.departed[r.self.ID]; out && d.epoch >= r.self.Epoch && !r.self.Leaving {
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

package founding

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// decision is what a peer without a promise concludes from its view.
type decision struct {
	cluster       string   // an existing cluster to join
	misconfigured string   // conflicting settings
	candidates    []Peer   // candidates, including self, sorted by id
	peers         []string // the lowest Expect ids, once there are enough
	propose       bool     // self is the lowest
}

func (m *Machine) decide() decision {
	var d decision
	if m.self.Expect > 0 && !m.self.NonVoter {
		d.candidates = append(d.candidates, m.self)
	}
	for _, p := range m.view.Peers {
		switch {
		case p.Cluster != "" && !p.Gone:
			// A failed peer counts too: its cluster may be running without it.
			d.cluster = p.Cluster
		case !p.candidate() || m.self.NonVoter || m.self.Expect == 0:
		case p.Expect != m.self.Expect:
			d.misconfigured = fmt.Sprintf("%s expects %d peers and %s %d: -bootstrap-expect must be the same everywhere",
				m.self.Name, m.self.Expect, p.Name, p.Expect)
		default:
			d.candidates = append(d.candidates, p)
		}
	}
	slices.SortFunc(d.candidates, func(a, b Peer) int { return cmp.Compare(a.ID, b.ID) })
	if m.view.Member || d.cluster != "" || d.misconfigured != "" || len(d.candidates) == 0 || len(d.candidates) < m.self.Expect {
		return d
	}
	for _, p := range d.candidates[:m.self.Expect] {
		d.peers = append(d.peers, p.ID)
	}
	d.propose = d.peers[0] == m.self.ID
	return d
}

// Waiting explains in one line what this peer waits for, or returns "" for a member. misconfigured
// means that an operator has to act.
func (m *Machine) Waiting() (reason string, misconfigured bool) {
	d := m.decide()
	p := m.state.Promise
	switch {
	case m.view.Member:
		return "", false
	case d.cluster != "":
		return fmt.Sprintf("waiting to be let into cluster %s by %s", d.cluster, m.membersOf(d.cluster)), false
	case d.misconfigured != "":
		return d.misconfigured, true
	case m.found:
		return "founding cluster " + p.Cluster(), false
	case p != nil && p.Founder == m.self.ID:
		return "waiting for the promise of " + m.names(m.pending(*p)) + " to found a cluster together", false
	case p != nil:
		return m.waitingFor(*p), false
	case m.self.NonVoter:
		return "waiting for a cluster to let this replica in; none met yet", false
	case m.self.Expect == 0:
		return "waiting for a cluster to let this peer in; none met yet, and without -bootstrap-expect it founds none", false
	case d.peers == nil:
		return fmt.Sprintf("met %d of %d peers that found a cluster together: %s", len(d.candidates), m.self.Expect, names(d.candidates)), false
	case !d.propose:
		return "waiting for " + m.name(d.peers[0]) + ", which has the lowest id of " + names(d.candidates) + ", to found a cluster", false
	case m.lastFailure != "":
		return "about to try again to found a cluster with " + names(d.candidates) + ": " + m.lastFailure, false
	default:
		return "about to found a cluster with " + names(d.candidates), false
	}
}

// Proposed returns the cluster UUID of this peer's own proposal, or "".
func (m *Machine) Proposed() string {
	if p := m.state.Promise; p != nil && p.Founder == m.self.ID {
		return p.Cluster()
	}
	return ""
}

func (m *Machine) waitingFor(p Proposal) string {
	founder := m.peer(p.Founder)
	text := "promised " + founder.Name + " to found a cluster with " + m.names(p.Peers)
	if founder.Present {
		return text + "; waiting for it"
	}
	return text + "; it is unreachable and may have done so; if it will not return: srsx force-leave " + founder.Name
}

// pending returns the peers that have not yet promised p.
func (m *Machine) pending(p Proposal) []string {
	return slices.DeleteFunc(slices.Clone(p.Peers), func(id string) bool { return m.held[id] })
}

func (m *Machine) membersOf(cluster string) string {
	return names(slices.DeleteFunc(slices.Clone(m.view.Peers), func(p Peer) bool { return p.Cluster != cluster || p.Gone }))
}

func (m *Machine) names(ids []string) string {
	all := make([]string, len(ids))
	for i, id := range ids {
		all[i] = m.name(id)
	}
	return strings.Join(all, ", ")
}

func names(peers []Peer) string {
	all := make([]string, len(peers))
	for i, p := range peers {
		all[i] = p.Name
	}
	slices.Sort(all)
	return strings.Join(all, ", ")
}

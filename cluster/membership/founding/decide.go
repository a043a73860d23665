package founding

import (
	"fmt"
	"slices"
	"strings"
)

// decision is what a peer without a promise concludes from its view.
type decision struct {
	cluster       string   // an existing cluster to join
	members       []string // ids of its members
	misconfigured string   // conflicting settings
	candidates    []string // sorted ids, including self
	peers         []string // the lowest Expect ids, once there are enough
	propose       bool     // self is the lowest
}

func (m *Machine) decide() decision {
	d := decision{candidates: make([]string, 0, len(m.view.Peers)+1)}
	if m.self.Expect > 0 && !m.self.NonVoter {
		d.candidates = append(d.candidates, m.self.ID)
	}
	for _, p := range m.view.Peers {
		switch {
		case p.Cluster != "" && !p.Gone:
			// A failed peer counts too: its cluster may be running without it.
			if d.cluster == "" || d.cluster == p.Cluster {
				d.cluster = p.Cluster
				d.members = append(d.members, p.ID)
			}
		case !p.candidate() || m.self.NonVoter || m.self.Expect == 0:
		case p.Expect != m.self.Expect:
			d.misconfigured = fmt.Sprintf("%s expects %d peers and %s %d: -bootstrap-expect must be the same everywhere",
				m.self.Name, m.self.Expect, p.Name, p.Expect)
		default:
			d.candidates = append(d.candidates, p.ID)
		}
	}
	slices.Sort(d.candidates)
	if m.view.Member || d.cluster != "" || d.misconfigured != "" || len(d.candidates) == 0 || len(d.candidates) < m.self.Expect {
		return d
	}
	d.peers = d.candidates[:m.self.Expect]
	d.propose = d.peers[0] == m.self.ID
	return d
}

// Status describes a peer's progress.
type Status struct {
	Waiting       string // one line on what it waits for; empty for a member
	Misconfigured bool   // an operator has to act
	Proposed      string // cluster UUID of its own proposal, if any
}

// Status returns this peer's progress.
func (m *Machine) Status() (s Status) {
	s.Waiting, s.Misconfigured = m.waiting()
	if p := m.state.Promise; p != nil && p.Founder == m.self.ID {
		s.Proposed = p.Cluster()
	}
	return s
}

func (m *Machine) waiting() (reason string, misconfigured bool) {
	d := m.decide()
	p := m.state.Promise
	switch {
	case m.view.Member:
		return "", false
	case d.cluster != "":
		return fmt.Sprintf("waiting to be let into cluster %s by %s", d.cluster, m.names(d.members)), false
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
		return fmt.Sprintf("met %d of %d peers that found a cluster together: %s", len(d.candidates), m.self.Expect, m.names(d.candidates)), false
	case !d.propose:
		return "waiting for " + m.peer(d.peers[0]).Name + ", which has the lowest id of " + m.names(d.candidates) + ", to found a cluster", false
	case m.lastFailure != "":
		return "about to try again to found a cluster with " + m.names(d.candidates) + ": " + m.lastFailure, false
	default:
		return "about to found a cluster with " + m.names(d.candidates), false
	}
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

func (m *Machine) names(ids []string) string {
	all := make([]string, len(ids))
	for i, id := range ids {
		all[i] = m.peer(id).Name
	}
	slices.Sort(all)
	return strings.Join(slices.Compact(all), ", ")
}

package quorum

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/raft"
)

// Next returns the next configuration change, or nil, and notes on peers that it cannot change.
// Commit each step before asking for the next. There is no step without a healthy majority.
func Next(s Situation) (*Step, []Note) {
	p := newPlanner(s)
	if !slices.ContainsFunc(p.voters, func(v raft.Server) bool { return v.ID == s.Self }) || !p.majorityWithout("") {
		return nil, nil
	}
	for _, decide := range []func() *Step{p.move, p.removeGone, p.add, p.demote, p.promote, p.removeAbsent} {
		if step := decide(); step != nil {
			return step, p.notes
		}
	}
	return nil, p.notes
}

const reasonLeft = "it has left"

// removeGone removes a departing peer if a majority remains. A leader must hand over first.
func (p *planner) removeGone() *Step {
	for _, server := range p.Config.Servers {
		if server.ID == p.Self || !p.departing(server.ID) {
			continue
		}
		if server.Suffrage == raft.Voter && !p.majorityWithout(server.ID) {
			p.note(server.ID, p.name(server.ID)+" wants to leave, but without it there would be no majority: "+p.unhealthyVoters(server.ID))
			continue
		}
		return p.step(Remove, server.ID, reasonLeft)
	}
	return nil
}

// NeededError means that the other voters would have no majority without the peer.
type NeededError struct{ Reason string }

func (e *NeededError) Error() string { return e.Reason }

// MayLeave returns a [*NeededError] if the peer must stay. A dead peer may always go.
func MayLeave(s Situation, id raft.ServerID) error {
	p := newPlanner(s)
	dead := !p.peers[id].Alive && !p.healthy(id)
	for _, v := range p.voters {
		switch {
		case v.ID != id || dead:
		case len(p.voters) == 1:
			return &NeededError{"it is the only voter, and no replica votes in its place"}
		case !p.majorityWithout(id):
			return &NeededError{"without it there would be no majority: " + p.unhealthyVoters(id)}
		}
	}
	return nil
}

// unhealthyVoters lists the unhealthy voters except one.
func (p *planner) unhealthyVoters(without raft.ServerID) string {
	var names []string
	for _, v := range p.voters {
		if v.ID != without && !p.healthy(v.ID) {
			names = append(names, p.name(v.ID))
		}
	}
	if len(names) == 0 {
		return "too few voters"
	}
	slices.Sort(names)
	return strings.Join(names, ", ") + " away"
}

// demote turns a surplus or unsuitable voter into a replica.
func (p *planner) demote() *Step {
	limit := maxVoters(p.countEligible(p.Config.Servers))
	staying := p.countEligible(p.voters)
	candidates := p.candidates()
	if p.peers[p.Self].NonVoter {
		p.note(p.Self, p.name(p.Self)+" was started with -non-voter and leads: transfer the leadership, then it becomes a replica")
	}
	for _, v := range p.demotionOrder() {
		if v.ID == p.Self || p.departing(v.ID) || !p.majorityWithout(v.ID) {
			continue
		}
		switch {
		case p.peers[v.ID].NonVoter:
			return p.step(Demote, v.ID, "it was started with -non-voter")
		case staying > limit:
			return p.step(Demote, v.ID, fmt.Sprintf("%d voters are enough", limit))
		case p.lost(v.ID) && len(candidates) > 0:
			return p.step(Demote, v.ID, "it is away, and "+p.name(candidates[0].ID)+" can vote in its place")
		case p.lost(v.ID) && staying > usualVoters:
			return p.step(Demote, v.ID, "it is away, and no peer can vote in its place")
		case staying%2 == 0 && staying > 2 && !p.mayGrow():
			return p.step(Demote, v.ID, fmt.Sprintf("%d voters tolerate no more failures than %d", staying, staying-1))
		}
	}
	return nil
}

// demotionOrder returns the voters, the least useful first.
func (p *planner) demotionOrder() []raft.Server {
	rank := func(s raft.Server) int {
		switch {
		case p.lost(s.ID):
			return 0
		case !p.healthy(s.ID):
			return 1
		default:
			return 2
		}
	}
	voters := slices.Clone(p.voters)
	slices.SortFunc(voters, func(a, b raft.Server) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(b.ID, a.ID))
	})
	return voters
}

// mayGrow reports whether a live replica could become a voter later.
func (p *planner) mayGrow() bool {
	return slices.ContainsFunc(p.Config.Servers, func(s raft.Server) bool {
		return s.Suffrage != raft.Voter && p.eligible(s.ID) && p.peers[s.ID].Alive
	})
}

// candidates returns the replicas that are ready to vote, the most stable first.
func (p *planner) candidates() []raft.Server {
	var able []raft.Server
	for _, s := range p.Config.Servers {
		st := p.Health[s.ID]
		if s.Suffrage != raft.Voter && p.eligible(s.ID) && p.peers[s.ID].Alive && st.Healthy && st.Stable >= stabilization {
			able = append(able, s)
		}
	}
	slices.SortFunc(able, func(a, b raft.Server) int {
		return cmp.Or(cmp.Compare(p.Health[b.ID].Stable, p.Health[a.ID].Stable), cmp.Compare(a.ID, b.ID))
	})
	return able
}

// promote makes a stable replica a voter if that leads to an odd count: an even count tolerates no
// more failures. This also gives a sole voter that is leaving a successor.
func (p *planner) promote() *Step {
	candidates := p.candidates()
	voters := p.countEligible(p.voters)
	room := min(maxVoters(p.countEligible(p.Config.Servers))-voters, len(candidates))
	if (voters+room)%2 == 0 {
		room--
	}
	if room <= 0 {
		return nil
	}
	// The new voter is healthy, so the larger majority is too.
	step := p.step(Promote, candidates[0].ID, fmt.Sprintf("%d voters become %d", voters, voters+1))
	step.Address = candidates[0].Address
	return step
}

// removeAbsent removes servers that have been absent for days, if enough voters remain.
func (p *planner) removeAbsent() *Step {
	for _, s := range p.Config.Servers {
		if s.ID == p.Self || p.Health[s.ID].Absent < removeAfter {
			continue
		}
		needed := len(p.voters) <= minVoters || !p.majorityWithout(s.ID)
		if s.Suffrage == raft.Voter && needed {
			p.note(s.ID, fmt.Sprintf("%s is long absent but stays, because there are only %d voters; if it will not return: srsx force-leave %s",
				p.name(s.ID), len(p.voters), p.name(s.ID)))
			continue
		}
		return p.step(Remove, s.ID, "it was away for "+removeAfter.String())
	}
	return nil
}

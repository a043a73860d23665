package simulation

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// runElections keeps a leader elected until ctx ends.
func (g *group) runElections(ctx context.Context) {
	for ctx.Err() == nil {
		r := g.random.forEvent("election")
		select {
		case <-time.After(between(r, 50*time.Millisecond, 400*time.Millisecond)):
		case <-ctx.Done():
			return
		}
		g.review()
	}
}

// reached returns the members that p can reach, including p.
func (g *group) reached(p *member) []*member {
	var all []*member
	for _, id := range g.ids {
		if other := g.running(id); other == p || (other != nil && g.net.reaches(p.host.id, id)) {
			all = append(all, other)
		}
	}
	return all
}

// votes is false for the second of two peers, as in a real cluster.
func (g *group) votes(id string) bool { return len(g.ids) != 2 || id == g.ids[0] }

func (g *group) majority(of []*member) bool {
	if len(g.ids) == 2 {
		return slices.ContainsFunc(of, func(p *member) bool { return g.votes(p.host.id) })
	}

	return len(of) > len(g.ids)/2
}

// review makes isolated members step down eventually, and elects a leader if there is none.
func (g *group) review() {
	g.mu.Lock()
	defer g.mu.Unlock()
	led := false
	for _, id := range g.ids {
		p := g.running(id)
		if p == nil {
			continue
		}
		r := g.random.forEvent("notice", id)
		leads := p.leads.Load()
		leader := g.running(p.leader)
		if p.leader != "" {
			p.contact.Store(time.Now().UnixNano())
		}
		switch {
		case leads && g.majority(g.reached(p)) && p.sendsHeartbeats():
			led = led || !g.superseded(p)
			g.announce(p)
		case leads && chance(r, 50):
			p.adopt(p.term, "")
		case !leads && p.leader != "" && (leader == nil || !leader.leads.Load() || !g.net.reaches(id, p.leader)) && chance(r, 50):
			p.adopt(p.term, "")
		}
	}
	if !led && chance(g.random.forEvent("elect"), 70) {
		g.elect()
	}
}

// announce stands in for heartbeats. Without them, a member that has restarted would not learn of
// the leader of an idle log.
func (g *group) announce(leader *member) {
	for _, p := range g.reached(leader) {
		if id := p.host.id; p.leader == "" && leader.knownCommit[id] > 0 {
			delete(leader.knownCommit, id)
			leader.replicate(id)
		}

		if id := p.host.id; leader.matched[id] == leader.last { // this tells the node that the peer has caught up
			empty := &raft.AppendEntriesRequest{Term: leader.term, PrevLogEntry: leader.last}
			_ = leader.transport.AppendEntries(raft.ServerID(id), "", empty, &raft.AppendEntriesResponse{})
		}
	}
}

// superseded reports whether a leader has lost its majority to a later term.
func (g *group) superseded(p *member) bool {
	return !g.majority(slices.DeleteFunc(g.reached(p), func(other *member) bool { return other.term > p.term }))
}

// voters returns a majority that would vote for next, or nil. It includes a current leader only if
// necessary, so that stale leaders occur.
func (g *group) voters(next *member) []*member {
	able := slices.DeleteFunc(g.reached(next), func(v *member) bool { return v.compareLog(next) > 0 })
	others := slices.DeleteFunc(slices.Clone(able), func(v *member) bool { return v != next && v.leads.Load() })
	switch {
	case g.majority(others):
		return others
	case g.majority(able):
		return able
	default:
		return nil
	}
}

// elect picks a random member that can win an election.
func (g *group) elect() {
	var fit []*member
	for _, id := range g.ids {
		if p := g.running(id); p != nil && g.votes(id) && g.voters(p) != nil && p.stands() {
			fit = append(fit, p)
		}
	}
	if len(fit) > 0 {
		g.vote(fit[g.random.forEvent("next leader").IntN(len(fit))])
	}
}

// vote makes next the leader. It must have a majority of voters.
func (g *group) vote(next *member) {
	term := uint64(0)
	for _, v := range g.reached(next) {
		term = max(term, v.term)
	}
	for _, v := range g.voters(next) {
		v.adopt(term+1, "")
	}
	next.leads.Store(true)
	next.leader = next.host.id
	next.matched = make(map[string]uint64)
	next.knownCommit = make(map[string]uint64)
	next.inFlight = make(map[string]bool)
	next.notify(true)
	next.append(raft.LogNoop, nil)
}

// leader returns the id and the term of the newest leader, or "".
func (g *group) leader() (id string, term uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()

	for _, other := range g.ids {
		if p := g.running(other); p != nil && p.leads.Load() && p.term > term {
			id = other
			term = p.term
		}
	}

	return id, term
}

// depose forces an election while the leader is healthy.
func (g *group) depose() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.elect()
}

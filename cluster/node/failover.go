package node

import (
	"cmp"
	"context"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"srsx/cluster/internal/async"
	"srsx/fsm/wire"
	"srsx/lb/jobs"
)

// Fast failover. When a leader's process dies, its kernel closes and refuses connections at once,
// long before the heartbeat timeout. If a majority of the voters sees this, one starts an election.
//
// That election bypasses pre-vote and leader stickiness, so one peer's view is not enough: a
// firewall that resets connections makes a healthy leader look dead. Two simultaneous elections
// would split the vote, so each voter endorses one candidate at a time.

// endorsements is this peer's state in a fast failover.
type endorsements struct {
	ttl time.Duration

	mu           sync.Mutex
	endorsed     string    // the candidate, which may be this peer
	until        time.Time // when the endorsement expires
	lastElection time.Time
}

// endorse reports whether this peer endorses a candidate. It may withdraw its own candidacy for a
// better one, but never withdraws from another peer before the endorsement expires.
func (e *endorsements) endorse(candidate, self candidacy) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	now := time.Now()
	eligible := e.lastElection.IsZero() || now.Sub(e.lastElection) >= failoverCooldown
	started := !e.lastElection.IsZero() && now.Sub(e.lastElection) < e.ttl
	free := e.endorsed == "" || now.After(e.until)
	switch {
	case started:
		return false
	case candidate.id == self.id && !eligible:
		return false
	case candidate.id != self.id && eligible && self.beats(candidate):
		return false // this peer is the better candidate
	case !free && e.endorsed != candidate.id && e.endorsed != self.id:
		return false
	}
	e.endorsed = candidate.id
	e.until = now.Add(e.ttl)
	return true
}

// start reports whether this peer may start its election. If so, it stops endorsing others.
func (e *endorsements) start(self string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.endorsed != self {
		return false
	}
	e.lastElection = time.Now()
	return true
}

// candidacy is a voter and the end of its log, which raft compares in an election.
type candidacy struct {
	id         string
	term, last uint64 // of the last entry
}

func (s candidacy) beats(o candidacy) bool {
	return cmp.Or(cmp.Compare(s.term, o.term), cmp.Compare(s.last, o.last), cmp.Compare(o.id, s.id)) > 0
}

// failover starts an election when the leader's process dies, and answers the other candidates.
type failover struct {
	*core

	endorsements endorsements
	dead         atomic.Value // the last Leadership that this peer saw die
}

func (f *failover) isDead(id string, term uint64) bool {
	return f.dead.Load() == Leadership{Leader: id, Term: term}
}

func (f *failover) candidacy() candidacy {
	if f.transport.standsLast() {
		return candidacy{id: f.self} // every other voter beats that
	}

	term, _ := strconv.ParseUint(f.raft.Stats()["last_log_term"], 10, 64) // raft has no getter
	return candidacy{id: f.self, term: term, last: f.raft.LastIndex()}
}

// watchLeader starts a fast failover when the leader's process dies. Only voters watch: a replica
// cannot win, and its endorsements would keep the voters from endorsing each other.
func (f *failover) watchLeader(ctx context.Context) {
	for ctx.Err() == nil {
		leader, changed := f.leaders.get()
		pause := f.untilSuffrageCheck(leader) // first, because the vote may arrive meanwhile

		var promoted <-chan time.Time // raft does not report a change of suffrage
		if !hasSuffrage(f.raft, f.self, raft.Voter) {
			promoted = time.After(pause)
		} else if leader.Leader != "" && leader.Leader != f.self {
			watch, done := cancelOn(ctx, changed, errLeaderChanged)
			died := f.config.Processes.AwaitDeath(watch, leader.Leader) == nil && watch.Err() == nil
			if died && hasSuffrage(f.raft, f.self, raft.Voter) {
				f.dead.Store(leader)
				f.campaign(ctx, leader)
			}
			done()
		}
		select {
		case <-changed:
		case <-promoted:
		case <-ctx.Done():
		}
	}
}

// untilSuffrageCheck is short for a founding voter, which hears of its leader just before it learns of its vote.
// The watch must begin while the leader lives.
func (f *failover) untilSuffrageCheck(leader Leadership) time.Duration {
	if leader.Leader != "" && len(serversOf(f.raft)) == 0 {
		return retryPause
	}

	return async.UntilNext(renewInterval)
}

// campaign starts an election once a majority endorses this peer, unless another peer wins first.
func (f *failover) campaign(ctx context.Context, dead Leadership) {
	ctx, cancel := context.WithTimeout(ctx, f.config.scale(failoverTimeout))
	defer cancel()
	term := dead.Term
	elected := time.Time{}
	for {
		current, _ := f.leaders.get()
		newer := current.Leader != dead.Leader || current.Term > dead.Term
		if current.Leader != "" && newer {
			return
		}
		if t := f.raft.CurrentTerm(); t != term {
			term = t // another election is running
			elected = time.Now()
		}
		endorsed := time.Since(elected) > f.endorsements.ttl && f.endorsedByMajority(ctx, dead)
		if endorsed && f.endorsements.start(f.self) {
			f.startElection(ctx, dead)
			return
		}
		if !jobs.Sleep(ctx, failoverRetry) {
			return
		}
	}
}

func (f *failover) endorsedByMajority(ctx context.Context, dead Leadership) bool {
	self := f.candidacy()
	if !f.endorsements.endorse(self, self) {
		return false
	}
	request := wire.AppendUints(wire.AppendBytes(nil, dead.Leader), dead.Term, self.term, self.last)
	ctx, cancel := context.WithTimeout(ctx, f.endorsements.ttl)
	defer cancel()
	return majority(ctx, f.raft, func(ctx context.Context, id string) bool {
		switch id {
		case f.self:
			return true
		case dead.Leader:
			return false
		}
		return askYes(ctx, f.rpc, id, kindEndorse, request)
	}) == nil
}

func (f *failover) handleEndorse(ctx context.Context, from string, request []byte) ([]byte, error) {
	d := &wire.Reader{Rest: request}
	leader := d.Text()
	term := d.Uint()
	candidate := candidacy{id: from, term: d.Uint(), last: d.Uint()}
	if d.End() != nil {
		return nil, malformed("endorsement request", from)
	}
	if !hasSuffrage(f.raft, from, raft.Voter) || !f.sawDeath(ctx, leader, term) || f.isElecting(term) {
		return yesOrNo(false), nil
	}
	return yesOrNo(f.endorsements.endorse(candidate, f.candidacy())), nil
}

// isElecting reports whether an election after term has just begun. A leader that hands over starts
// one without endorsements, and its process may end before the other voters have heard of that.
func (f *failover) isElecting(term uint64) bool {
	since := f.leaders.leaderlessSince() // zero until the tracker has caught up with raft

	return f.raft.CurrentTerm() > term && (since.IsZero() || time.Since(since) < f.endorsements.ttl)
}

// sawDeath reports whether the leader of term is dead and has no known successor.
func (f *failover) sawDeath(ctx context.Context, leader string, term uint64) bool {
	current, _ := f.leaders.get()
	other := current.Leader != leader || current.Term != term
	if current.Leader != "" && other {
		return false
	}
	if f.isDead(leader, term) {
		return true
	}
	return f.config.Processes != nil && f.config.Processes.Dead(ctx, leader)
}

func (f *failover) startElection(ctx context.Context, dead Leadership) {
	f.log.InfoContext(ctx, "leader's process has died, starting an election", "leader", f.config.name(dead.Leader), "term", dead.Term)
	f.standNow(ctx)
}

// standNow makes this voter a candidate without a timeout. If that fails, the ordinary election follows.
func (f *failover) standNow(ctx context.Context) {
	// TimeoutNow, the message of a leadership transfer, is the only way to make raft start an election.
	self := f.transport.LocalAddr()
	err := f.transport.TimeoutNow(raft.ServerID(f.self), self, &raft.TimeoutNowRequest{
		ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(f.self),
	}, &raft.TimeoutNowResponse{})
	if err != nil {
		f.log.WarnContext(ctx, "election not started", "err", err)
	}
}

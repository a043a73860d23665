package node

import (
	"cmp"
	"context"
	"encoding/binary"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Fast failover. When a leader's process dies, its kernel closes and refuses connections at once,
// long before the heartbeat timeout. If a majority of the voters sees this, one starts an election.
//
// That election bypasses pre-vote and leader stickiness, so one peer's view is not enough: a
// firewall that resets connections makes a healthy leader look dead. Two simultaneous elections
// would split the vote, so each voter endorses one candidate at a time.

const (
	// failoverCooldown is the minimum time between two fast elections of one peer.
	failoverCooldown = 10 * time.Second
	failoverRetry    = 5 * time.Millisecond

	// Config.Multiplier scales the next two.

	// failoverTimeout bounds the attempt. After it, raft's ordinary election takes over.
	failoverTimeout = time.Second
	// endorsementTTL allows an election one round trip and one disk write.
	endorsementTTL = 250 * time.Millisecond
)

// failover is this peer's state in a fast failover.
type failover struct {
	ttl time.Duration

	mu           sync.Mutex
	dead         Leadership // the last leader that this peer saw die
	endorsed     string     // the candidate, which may be this peer
	until        time.Time  // when the endorsement expires
	lastElection time.Time
}

func (f *failover) noteDead(l Leadership) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.dead = l
}

func (f *failover) isDead(id string, term uint64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.dead.Leader == id && f.dead.Term == term
}

// endorse reports whether this peer endorses a candidate. It may withdraw its own candidacy for a
// better one, but never withdraws from another peer before the endorsement expires.
func (f *failover) endorse(candidate, self candidacy) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := time.Now()
	eligible := f.lastElection.IsZero() || now.Sub(f.lastElection) >= failoverCooldown
	started := !f.lastElection.IsZero() && now.Sub(f.lastElection) < f.ttl
	switch free := f.endorsed == "" || now.After(f.until); {
	case started:
		return false
	case candidate.id == self.id && !eligible:
		return false
	case candidate.id != self.id && eligible && self.beats(candidate):
		return false // this peer is the better candidate
	case !free && f.endorsed != candidate.id && f.endorsed != self.id:
		return false
	}
	f.endorsed = candidate.id
	f.until = now.Add(f.ttl)
	return true
}

// start reports whether this peer may start its election. If so, it stops endorsing others.
func (f *failover) start(self string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.endorsed != self {
		return false
	}
	f.lastElection = time.Now()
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

func (n *Node) candidacy() candidacy {
	term, _ := strconv.ParseUint(n.raft.Stats()["last_log_term"], 10, 64) // raft has no getter
	return candidacy{id: n.config.ID, term: term, last: n.raft.LastIndex()}
}

// watchLeader starts a fast failover when the leader's process dies. Only voters watch: a replica
// cannot win, and its endorsements would keep the voters from endorsing each other.
func (n *Node) watchLeader(ctx context.Context) {
	for ctx.Err() == nil {
		leader, changed := n.leaders.get()
		var promoted <-chan time.Time // raft does not report a change of suffrage
		if !n.hasSuffrage(n.config.ID, raft.Voter) {
			promoted = time.After(n.untilRenewal())
		} else if leader.Leader != "" && leader.Leader != n.config.ID {
			watch, done := cancelOn(ctx, changed, errLeaderChanged)
			if n.config.Processes.AwaitDeath(watch, leader.Leader) == nil && watch.Err() == nil && n.hasSuffrage(n.config.ID, raft.Voter) {
				n.failover.noteDead(leader)
				n.campaign(ctx, leader)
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

// campaign starts an election once a majority endorses this peer, unless another peer wins first.
func (n *Node) campaign(ctx context.Context, dead Leadership) {
	ctx, cancel := context.WithTimeout(ctx, n.config.scale(failoverTimeout))
	defer cancel()
	term := dead.Term
	elected := time.Time{}
	for {
		if l, _ := n.leaders.get(); l.Leader != "" && (l.Leader != dead.Leader || l.Term > dead.Term) {
			return
		}
		if t := n.raft.CurrentTerm(); t != term {
			term = t // another election is running
			elected = time.Now()
		}
		if time.Since(elected) > n.failover.ttl && n.endorsedByMajority(ctx, dead) && n.failover.start(n.config.ID) {
			n.startElection(ctx, dead)
			return
		}
		if !sleep(ctx, failoverRetry) {
			return
		}
	}
}

func (n *Node) endorsedByMajority(ctx context.Context, dead Leadership) bool {
	self := n.candidacy()
	if !n.failover.endorse(self, self) {
		return false
	}
	request := binary.AppendUvarint(appendBytes(nil, []byte(dead.Leader)), dead.Term)
	request = appendUvarints(request, self.term, self.last)
	ctx, cancel := context.WithTimeout(ctx, n.failover.ttl)
	defer cancel()
	return n.majority(ctx, func(ctx context.Context, id string) bool {
		switch id {
		case n.config.ID:
			return true
		case dead.Leader:
			return false
		}
		return n.askYes(ctx, id, kindEndorse, request)
	}) == nil
}

func (n *Node) handleEndorse(ctx context.Context, from string, request []byte) ([]byte, error) {
	d := &decoder{rest: request}
	leader := d.text()
	term := d.uvarint()
	candidate := candidacy{id: from, term: d.uvarint(), last: d.uvarint()}
	if d.end() != nil {
		return nil, malformed("endorsement request", from)
	}
	// The replicas of older releases ask too.
	return yesOrNo(n.hasSuffrage(from, raft.Voter) && n.sawDeath(ctx, leader, term) && n.failover.endorse(candidate, n.candidacy())), nil
}

// sawDeath reports whether the leader of term is dead and has no known successor.
func (n *Node) sawDeath(ctx context.Context, leader string, term uint64) bool {
	if l, _ := n.leaders.get(); l.Leader != "" && (l.Leader != leader || l.Term != term) {
		return false
	}
	return n.failover.isDead(leader, term) || (n.config.Processes != nil && n.config.Processes.Dead(ctx, leader))
}

func (n *Node) startElection(ctx context.Context, dead Leadership) {
	n.log.InfoContext(ctx, "leader's process has died, starting an election", "leader", n.config.name(dead.Leader), "term", dead.Term)
	// TimeoutNow, the message of a leadership transfer, is the only way to make raft start one.
	self := n.config.Transport.LocalAddr()
	err := n.config.Transport.TimeoutNow(raft.ServerID(n.config.ID), self, &raft.TimeoutNowRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(n.config.ID)},
	}, &raft.TimeoutNowResponse{})
	if err != nil {
		n.log.WarnContext(ctx, "election not started", "err", err)
	}
}

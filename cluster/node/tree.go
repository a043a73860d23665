package node

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// The replica tree. Raft's leader sends every entry and heartbeat to every member. In a large
// cluster, most replicas therefore fetch committed entries from another replica, their parent, and
// ask the leader to suspend its replication to them. After any failure the suspension ends, and
// plain Raft applies again. See ADR 0036.

const (
	// treeFanOut is the number of replicas in the first level, which have no parent. Each further level
	// is that many times larger.
	treeFanOut = 16
	// renewInterval is how often a replica renews its suspension. Config.Multiplier scales it.
	renewInterval = time.Second
)

// parentsOf returns the level above a replica, given the live replicas in the order of the
// configuration. It is empty in the first level, and for a peer that is not in the list.
func parentsOf(id string, replicas []string) []string {
	position := slices.Index(replicas, id)
	var above []string
	for start, size := 0, treeFanOut; position >= start+size; start, size = start+size, size*treeFanOut {
		above = replicas[start : start+size]
	}
	return above
}

// parents returns the peers that this one may fetch from.
func (n *Node) parents() []string {
	servers := n.raft.GetConfiguration().Configuration().Servers
	if len(servers) <= treeFanOut {
		return nil
	}
	replicas := make([]string, 0, len(servers))
	for _, s := range servers {
		if id := string(s.ID); s.Suffrage != raft.Voter && (n.config.Alive == nil || n.config.Alive(id)) {
			replicas = append(replicas, id)
		}
	}
	return parentsOf(n.config.ID, replicas)
}

// untilRenewal returns the time until the next multiple of the interval, at which other periodic
// work wakes the process too.
func (n *Node) untilRenewal() time.Duration {
	interval := n.config.scale(renewInterval)
	return interval - time.Duration(time.Now().UnixNano())%interval
}

// followTree fetches the log from a random parent whenever this peer has one, until ctx ends.
func (n *Node) followTree(ctx context.Context) {
	for sleep(ctx, n.untilRenewal()) {
		parents := n.parents()
		if len(parents) == 0 {
			continue
		}
		n.leaders.refresh(0) // raft does not report a new term of the same leader
		leader, changed := n.leaders.get()
		if leader.Leader == "" {
			continue
		}
		parent := parents[rand.IntN(len(parents))]
		term, done := cancelOn(ctx, changed, errLeaderChanged)
		err := n.followParent(term, leader, parent)
		done()
		n.log.DebugContext(ctx, "the leader replicates to this peer", "parent", n.config.name(parent), "err", err)
	}
}

var errOtherLevel = errors.New("the parent is no longer in the level above")

// followParent takes the place of the leader's replication, and returns why that has ended.
func (n *Node) followParent(ctx context.Context, leader Leadership, parent string) error {
	if err := n.renewSuspension(ctx, leader); err != nil {
		return err
	}
	defer n.endSuspension(ctx, leader)
	following, stop := context.WithCancelCause(ctx)
	var parts sync.WaitGroup
	parts.Go(func() { stop(n.fetchLoop(following, leader, parent)) })
	parts.Go(func() { stop(n.heartbeatLoop(following, leader)) })
	for sleep(following, n.untilRenewal()) {
		if !slices.Contains(n.parents(), parent) {
			stop(errOtherLevel)
		} else if err := n.renewSuspension(following, leader); err != nil {
			stop(err)
		}
	}
	stop(nil)
	parts.Wait()
	return context.Cause(following)
}

// heartbeatLoop keeps raft from forgetting the leader. The renewals show that it still leads.
func (n *Node) heartbeatLoop(ctx context.Context, leader Leadership) error {
	interval := n.config.scale(heartbeatTimeout) / 2
	for {
		if err := n.appendLocally(ctx, leader, &raft.AppendEntriesRequest{}); err != nil {
			return err
		}
		if !sleep(ctx, interval-time.Duration(time.Now().UnixNano())%interval) {
			return context.Cause(ctx)
		}
	}
}

var errRejected = errors.New("raft rejected the entries")

// appendLocally passes a request to this peer's raft as if the leader had sent it. That is safe for
// entries that were committed in the leader's term or before, because the leader has them too.
func (n *Node) appendLocally(ctx context.Context, leader Leadership, req *raft.AppendEntriesRequest) error {
	req.Term = leader.Term
	req.RPCHeader = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(leader.Leader), Addr: []byte(leader.Leader)}
	t := n.transport.Transport
	return n.futures.do(ctx, func() error {
		var resp raft.AppendEntriesResponse
		if err := t.AppendEntries(raft.ServerID(n.config.ID), t.LocalAddr(), req, &resp); err != nil {
			return fmt.Errorf("append locally: %w", err)
		}
		if !resp.Success {
			return errRejected
		}
		return nil
	})
}

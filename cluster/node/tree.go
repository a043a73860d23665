package node

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"srsx/cluster/internal/async"
	"srsx/lb/jobs"
)

// The replica tree. Raft's leader sends every entry and heartbeat to every member. In a large
// cluster, most replicas therefore fetch committed entries from another replica, their parent, and
// ask the leader to suspend its replication to them. After any failure the suspension ends, and
// plain Raft applies again. See ADR 0036.

// treeFanOut is the number of replicas in the first level, which have no parent. Each further level
// is that many times larger.
const treeFanOut = 16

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

// treeFollower is a replica's side of the tree. It takes the place of the leader's replication.
type treeFollower struct {
	*core

	renewed atomic.Pointer[time.Time] // when the leader last renewed this peer's suspension; nil: none
}

// treeServer answers the replicas in the tree, as their parent or as the leader.
type treeServer struct{ *core }

// parents returns the peers that this one may fetch from.
func (t *treeFollower) parents() []string {
	servers := t.raft.GetConfiguration().Configuration().Servers
	if len(servers) <= treeFanOut {
		return nil
	}
	replicas := make([]string, 0, len(servers))
	for _, s := range servers {
		if id := string(s.ID); s.Suffrage != raft.Voter && t.config.Alive(id) {
			replicas = append(replicas, id)
		}
	}
	return parentsOf(t.self, replicas)
}

// run fetches the log from a random parent whenever this peer has one, until ctx ends.
func (t *treeFollower) run(ctx context.Context) {
	for jobs.Sleep(ctx, async.UntilNext(t.config.scale(renewInterval))) {
		parents := t.parents()
		if len(parents) == 0 {
			continue
		}
		t.leaders.refresh(0) // raft does not report a new term of the same leader
		leader, changed := t.leaders.get()
		if leader.Leader == "" {
			continue
		}
		parent := parents[rand.IntN(len(parents))]
		term, done := cancelOn(ctx, changed, errLeaderChanged)
		err := t.followParent(term, leader, parent)
		done()
		t.log.DebugContext(ctx, "the leader replicates to this peer", "parent", t.config.name(parent), "err", err)
	}
}

var errOtherLevel = errors.New("the parent is no longer in the level above")

// followParent takes the place of the leader's replication, and returns why that has ended.
func (t *treeFollower) followParent(ctx context.Context, leader Leadership, parent string) error {
	if err := t.renewSuspension(ctx, leader); err != nil {
		return err
	}
	defer t.endSuspension(ctx, leader)
	following, stop := context.WithCancelCause(ctx)
	var parts sync.WaitGroup
	parts.Go(func() { stop(t.fetchLoop(following, leader, parent)) })
	parts.Go(func() { stop(t.heartbeatLoop(following, leader)) })
	for jobs.Sleep(following, async.UntilNext(t.config.scale(renewInterval))) {
		if !slices.Contains(t.parents(), parent) {
			stop(errOtherLevel)
		} else if err := t.renewSuspension(following, leader); err != nil {
			stop(err)
		}
	}
	stop(nil)
	parts.Wait()
	return context.Cause(following)
}

// heartbeatLoop keeps raft from forgetting the leader. The renewals show that it still leads.
func (t *treeFollower) heartbeatLoop(ctx context.Context, leader Leadership) error {
	interval := t.config.scale(heartbeatTimeout) / 2
	for {
		if err := t.appendLocally(ctx, leader, &raft.AppendEntriesRequest{}); err != nil {
			return err
		}
		if !jobs.Sleep(ctx, async.UntilNext(interval)) {
			return context.Cause(ctx)
		}
	}
}

var errRejected = errors.New("raft rejected the entries")

// appendLocally passes a request to this peer's raft as if the leader had sent it. That is safe for
// entries that were committed in the leader's term or before, because the leader has them too.
func (t *treeFollower) appendLocally(ctx context.Context, leader Leadership, req *raft.AppendEntriesRequest) error {
	req.Term = leader.Term
	req.RPCHeader = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(leader.Leader), Addr: []byte(leader.Leader)}
	return t.futures.Do(ctx, func() error {
		var resp raft.AppendEntriesResponse
		if err := t.config.Transport.AppendEntries(raft.ServerID(t.self), t.transport.LocalAddr(), req, &resp); err != nil {
			return fmt.Errorf("append locally: %w", err)
		}
		if !resp.Success {
			return errRejected
		}
		return nil
	})
}

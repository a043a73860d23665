package node

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Every commit waits for the leader's disk, but only for the faster followers. So a leader with a slow disk hands
// over to a voter with a much faster one. If all disks are slow, it stays: an election would only add a pause.

// fasterBy is the factor by which the next leader's disk must be faster, so that two slow ones do not take turns.
const fasterBy = 4

// diskTimer times the writes that this peer makes anyway. It is safe for concurrent use.
type diskTimer struct {
	mu        sync.Mutex       // guards all below
	latest    [2]time.Duration // an entry causes two writes: itself, and then the commit index
	running   int
	busySince time.Time // since then a write runs, and none has ended
}

// start times one write.
func (d *diskTimer) start() (stop func()) {
	d.mu.Lock()
	defer d.mu.Unlock()

	began := time.Now()
	if d.running == 0 {
		d.busySince = began
	}
	d.running++

	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()

		d.latest = [2]time.Duration{time.Since(began), d.latest[0]}
		d.busySince = time.Now()
		d.running--
	}
}

// writeTimes returns the shorter and the longer of the last two writes. A running write counts for the longer.
func (d *diskTimer) writeTimes() (shortest, longest time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()

	if d.running > 0 {
		longest = time.Since(d.busySince)
	}

	return min(d.latest[0], d.latest[1]), max(d.latest[0], d.latest[1], longest)
}

// handleWriteTime answers with the longest recent write, in nanoseconds. A full disk is quick too, so it is an error.
func (n *Node) handleWriteTime(context.Context, string, []byte) ([]byte, error) {
	_, longest := n.logs.timer.writeTimes()

	return appendUvarints(nil, uint64(longest)), n.WriteError()
}

// stepDownIfSlow hands the leadership to the first voter that writes much faster.
func (n *Node) stepDownIfSlow(ctx context.Context) {
	own, _ := n.logs.timer.writeTimes()
	if own < slowWrite || n.raft.State() != raft.Leader {
		return
	}

	for _, voter := range votersOf(n.raft) {
		if voter.ID == n.config.ID || !n.writesWithin(ctx, voter.ID, own/fasterBy) {
			continue
		}

		err := n.leaderTransfer.transferAsLeader(ctx, voter.ID)
		if err == nil {
			n.log.WarnContext(ctx, "disk is slow: another voter leads now", "event", "disk-slow", "write", own, "leader", n.config.name(voter.ID))
			return
		}
	}
}

// writesWithin is false for a voter that is silent, or runs an older release.
func (n *Node) writesWithin(ctx context.Context, id string, limit time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, n.config.scale(positionTimeout))
	defer cancel()

	reply, err := n.config.RPC.Call(ctx, id, kindWriteTime, nil)
	d := &decoder{rest: reply}
	longest := d.uvarint()

	return err == nil && d.end() == nil && longest < uint64(limit)
}

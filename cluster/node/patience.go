package node

import (
	"context"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"srsx/cluster/internal/async"
	"srsx/lb/jobs"
)

// A leader that has lost its office by a timeout, and is back at once, was only busy. It tells the voters, and all of
// them wait longer for a while. The end of a process needs no timeout, so it is noticed as fast as before.

// announceFalseAlarm tells all voters, also this one.
func (n *Node) announceFalseAlarm(ctx context.Context) {
	jobs.Signal(n.falseAlarms)

	for _, voter := range votersOf(n.raft) {
		if voter.ID == n.self {
			continue
		}

		n.running.Go(func() {
			calling, cancel := context.WithTimeout(ctx, requestTimeout)
			defer cancel()

			_, _ = n.rpc.Call(calling, voter.ID, kindFalseAlarm, nil) // the next needless election repeats it
		})
	}
}

func (n *Node) handleFalseAlarm(context.Context, string, []byte) ([]byte, error) {
	jobs.Signal(n.falseAlarms)

	return nil, nil
}

// adaptTimeouts keeps raft's timeouts in line with the false alarms, until ctx ends.
func (n *Node) adaptTimeouts(ctx context.Context) {
	var patience jobs.Patience

	for {
		began := time.Now()
		factor := patience.Factor(began)
		leader, changed := n.leaders.get()
		n.setTimeouts(factor, leader)

		var tick <-chan time.Time // nil while there is nothing to undo, so that an idle peer sleeps
		if factor > 1 {
			tick = time.After(async.UntilNext(n.transport.heartbeatInterval()))
		}

		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-tick:
			if time.Since(began) > n.config.scale(leaseTimeout) { // this host is still busy
				patience.Renew(time.Now())
			}
		case <-n.falseAlarms:
			patience.Grow(time.Now())
			n.log.InfoContext(ctx, "the last leader was only slow, so the next election waits longer", "factor", patience.Factor(time.Now()))
		}
	}
}

// setTimeouts gives the lease the whole of a longer timeout. A leader keeps its own heartbeat timeout, because raft
// derives the pause between heartbeats from it, and some followers may not be patient.
func (n *Node) setTimeouts(factor int, leader Leadership) {
	timeout := n.config.scale(heartbeatTimeout)
	lease := n.config.scale(leaseTimeout)
	if factor > 1 {
		lease = timeout * time.Duration(factor)
	}
	if leader.Leader != n.self {
		timeout *= time.Duration(factor)
	}

	n.transport.lease.Store(int64(lease))

	if stored := configOf(n.raft); stored != nil {
		config, _ := stored.Load().(raft.Config)
		config.HeartbeatTimeout = timeout
		config.LeaderLeaseTimeout = lease
		stored.Store(config)
	}
}

// configOf returns the private field in which raft 1.8.0 keeps its [raft.Config], or nil in a simulation. Raft reads
// the lease from there at each use, but its ReloadConfig cannot set it. TestBusyVotersStopElecting notices a change.
func configOf(consensus Consensus) *atomic.Value {
	r, isRaft := consensus.(*raft.Raft)
	if !isRaft {
		return nil
	}

	field := reflect.ValueOf(r).Elem().FieldByName("conf")
	stored, _ := reflect.TypeAssert[*atomic.Value](reflect.NewAt(field.Type(), field.Addr().UnsafePointer()))

	return stored
}

package node

import (
	"context"
	"fmt"
	"time"

	"srsx/cluster/internal/async"
)

// Open recovers the state from disk and starts raft. A peers.json in the recovery directory
// replaces the membership first. [Node.View] works at once, without other peers.
func Open(ctx context.Context, config Config) (*Node, error) {
	config = config.withDefaults()
	c := &core{
		self: config.ID, config: config, log: config.Log, rpc: config.RPC, closing: make(chan struct{}), futures: async.Calls{ErrClosed: ErrClosed},
		machine: newMachine(config.Observer, config.Log), logs: &logStore{CommitTrackingLogStore: config.Logs, stable: config.Stable},
	}
	c.machine.closing = c.closing
	c.leaders = &leaderTracker{core: c, changed: make(chan struct{}), since: time.Now()}
	c.succession.latest.Store(&Change{})

	n := &Node{
		core: c, asker: asker{c}, poller: poller{c}, leaderTransfer: leaderTransfer{core: c}, tree: treeFollower{core: c},
		proposer: proposer{core: c, queue: queue{ready: make(chan struct{}, 1)}},
		reader:   reader{core: c, waiting: make(chan chan readResult, maxReadRound)},
		restorer: restorer{core: c, restoring: make(chan struct{}, 1)},
		failover: failover{core: c, endorsements: endorsements{ttl: config.scale(endorsementTTL)}},
		down:     make(chan struct{}), falseAlarms: make(chan struct{}, 1),
	}

	leaderCh := make(chan bool, 1)
	err := n.openRaft(leaderCh)
	if err != nil {
		return nil, err
	}
	n.clock = entryClock{machine: n.machine, transport: n.transport, started: time.Now()}
	n.registerHandlers()

	ctx, n.stop = context.WithCancel(context.WithoutCancel(ctx))
	n.running.Go(func() { n.reportLeadership(ctx) })
	n.watching.Go(func() { n.leaders.watch(ctx, leaderCh, n.down) })
	n.running.Go(func() { n.dispatch(ctx) })
	n.running.Go(func() { n.runReadRounds(ctx) })
	n.running.Go(func() { n.maintain(ctx) })
	n.running.Go(func() { n.logChanges(ctx) })
	n.running.Go(func() { n.adaptTimeouts(ctx) })
	n.running.Go(func() { n.watchFitness(ctx) })
	n.running.Go(func() { n.logs.saveCommitIndex(ctx, n.machine, &n.futures, n.log) })
	n.running.Go(func() { n.watchDisk(ctx) })
	n.running.Go(func() { n.tree.run(ctx) })
	if config.Processes != nil {
		n.running.Go(func() { n.failover.watchLeader(ctx) })
	}
	return n, nil
}

// openRaft recovers the state and starts raft on the node's own stores and transport.
func (n *Node) openRaft(leaderCh chan<- bool) error {
	c := n.config
	settings := c.raftConfig()
	settings.NotifyCh = leaderCh
	n.transport = &retryingTransport{
		Transport: c.Transport, electionTimeout: settings.ElectionTimeout, machine: n.machine, closing: n.closing, logs: n.logs,
		suspensions: &suspensions{ttl: c.scale(suspensionTTL), byID: make(map[string]*suspension)},
	}
	n.stable = &retryingStableStore{
		StableStore: c.Stable, down: n.down,
		failing: make(chan bool, 1), writing: make(chan struct{}, 1),
	}
	snapshots := &readableSnapshots{SnapshotStore: c.Snapshots}
	err := recoverNode(c, n.machine, n.logs, snapshots)
	if err != nil {
		return err
	}
	logs := &tailGuard{leaderLog: &leaderLog{logStore: n.logs, leads: n.transport.leads, snapshots: snapshots}, retry: n.stable.retry}
	n.raft, err = c.Start(settings, n.machine, logs, n.stable, snapshots, n.transport)
	if err != nil {
		return fmt.Errorf("start raft: %w", err)
	}
	n.transport.raft.Store(&n.raft)
	return nil
}

func (n *Node) registerHandlers() {
	replicas := &treeServer{n.core}
	n.rpc.Handle(kindPropose, n.handlePropose)
	n.rpc.Handle(kindAsk, n.handleAsk)
	n.rpc.Handle(kindReadIndex, n.handleReadIndex)
	n.rpc.Handle(kindConfirm, n.handleConfirm)
	n.rpc.Handle(kindTransfer, n.handleTransfer)
	n.rpc.Handle(kindPosition, n.handlePosition)
	n.rpc.Handle(kindTrial, n.handleTrial)
	n.rpc.Handle(kindWhyLeft, n.succession.handleWhyLeft)
	n.rpc.Handle(kindFalseAlarm, n.handleFalseAlarm)
	n.rpc.Handle(kindEndorse, n.failover.handleEndorse)
	n.rpc.Handle(kindPoll, n.handlePoll)
	n.rpc.Handle(kindRestore, n.handleRestore)
	n.rpc.Handle(kindBackup, n.handleBackup)
	n.rpc.Handle(kindSuspend, replicas.handleSuspend)
	n.rpc.Handle(kindFetch, replicas.handleFetch)
}

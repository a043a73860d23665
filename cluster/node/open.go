package node

import (
	"context"
	"fmt"
	"time"
)

// Open recovers the state from disk and starts raft. A peers.json in the recovery directory
// replaces the membership first. [Node.View] works at once, without other peers.
func Open(ctx context.Context, config Config) (*Node, error) {
	config = config.withDefaults()
	n := &Node{
		config:  config,
		log:     config.Log,
		machine: newMachine(config.Observer, config.Log),
		logs:    newLogStore(config.Logs, config.Stable),
		futures: &pendingFutures{},
		closing: make(chan struct{}),
		down:    make(chan struct{}),
	}
	n.machine.closing = n.closing
	n.succession.latest.Store(&Change{})
	n.available = &availability{machine: n.machine, closing: n.closing}

	leaderCh := make(chan bool, 1)
	err := n.openRaft(leaderCh)
	if err != nil {
		return nil, err
	}
	n.assemble()
	n.registerHandlers()

	ctx, n.stop = context.WithCancel(context.WithoutCancel(ctx))
	n.running.Go(func() { n.reportLeadership(ctx) })
	n.watching.Go(func() { n.leaders.watch(ctx, leaderCh, n.down) })
	n.running.Go(func() { n.proposer.dispatch(ctx) })
	n.running.Go(func() { n.reader.runReadRounds(ctx) })
	n.running.Go(func() { n.maintain(ctx) })
	n.running.Go(func() { n.logChanges(ctx) })
	n.running.Go(func() { n.watchFitness(ctx) })
	n.running.Go(func() { n.logs.saveCommitIndex(ctx, n.machine, n.futures, n.log) })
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
		Transport: c.Transport, electionTimeout: settings.ElectionTimeout, machine: n.machine, closing: n.closing,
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
	logs := &leaderLog{logStore: n.logs, leads: n.transport.leads, snapshots: snapshots}
	n.raft, err = c.Start(settings, n.machine, logs, n.stable, snapshots, n.transport)
	if err != nil {
		return fmt.Errorf("start raft: %w", err)
	}
	n.transport.raft.Store(&n.raft)
	return nil
}

// assemble gives each part what it needs. No part knows the node.
func (n *Node) assemble() {
	c := n.config
	n.clock = &entryClock{machine: n.machine, transport: n.transport, started: time.Now()}
	n.leaders = &leaderTracker{
		self: c.ID, raft: n.raft, available: n.available, futures: n.futures,
		changed: make(chan struct{}), since: time.Now(),
	}
	n.proposer = &proposer{
		self: c.ID, entrySize: c.EntrySize, version: c.entryVersion, now: n.clock.now,
		raft: n.raft, rpc: c.RPC, machine: n.machine, leaders: n.leaders, available: n.available, futures: n.futures,
		queue: queue{ready: make(chan struct{}, 1)},
	}
	n.reader = &reader{
		self: c.ID, waiting: make(chan chan readResult, maxReadRound),
		raft: n.raft, rpc: c.RPC, logs: n.logs, machine: n.machine, leaders: n.leaders, available: n.available,
	}
	n.asker = &asker{
		self: c.ID, handler: c.Answer,
		raft: n.raft, rpc: c.RPC, logs: n.logs, machine: n.machine, leaders: n.leaders, available: n.available,
	}
	n.poller = &poller{self: c.ID, handler: c.Poll, raft: n.raft, rpc: c.RPC}
	n.positions = &positions{self: c.ID, raft: n.raft, rpc: c.RPC, machine: n.machine, available: n.available}
	n.leaderTransfer = &leaderTransfer{
		self: c.ID, scale: c.scale, nameOf: c.name, log: n.log,
		raft: n.raft, rpc: c.RPC, leaders: n.leaders, positions: n.positions, available: n.available, futures: n.futures,
		succession: &n.succession,
	}
	n.restorer = &restorer{
		self: c.ID, maxSize: c.BackupSize, version: c.entryVersion, nameOf: c.name, log: n.log,
		raft: n.raft, rpc: c.RPC, machine: n.machine, leaders: n.leaders, available: n.available, futures: n.futures,
		restoring: make(chan struct{}, 1),
	}
	n.failover = &failover{
		self: c.ID, scale: c.scale, nameOf: c.name, log: n.log,
		raft: n.raft, rpc: c.RPC, transport: n.transport, processes: c.Processes, leaders: n.leaders,
		endorsements: endorsements{ttl: c.scale(endorsementTTL)},
	}
	n.tree = &treeFollower{
		self: c.ID, scale: c.scale, alive: c.Alive, nameOf: c.name, log: n.log,
		raft: n.raft, rpc: c.RPC, transport: c.Transport, logs: n.logs,
		leaders: n.leaders, available: n.available, futures: n.futures,
	}
}

func (n *Node) registerHandlers() {
	replicas := &treeServer{
		scale: n.config.scale,
		raft:  n.raft, logs: n.logs, machine: n.machine, available: n.available, suspensions: n.transport.suspensions,
	}
	rpc := n.config.RPC
	rpc.Handle(kindPropose, n.proposer.handlePropose)
	rpc.Handle(kindAsk, n.asker.handleAsk)
	rpc.Handle(kindReadIndex, n.reader.handleReadIndex)
	rpc.Handle(kindConfirm, n.reader.handleConfirm)
	rpc.Handle(kindTransfer, n.leaderTransfer.handleTransfer)
	rpc.Handle(kindPosition, n.positions.handlePosition)
	rpc.Handle(kindTrial, n.handleTrial)
	rpc.Handle(kindWhyLeft, n.succession.handleWhyLeft)
	rpc.Handle(kindEndorse, n.failover.handleEndorse)
	rpc.Handle(kindPoll, n.poller.handlePoll)
	rpc.Handle(kindRestore, n.restorer.handleRestore)
	rpc.Handle(kindBackup, n.restorer.handleBackup)
	rpc.Handle(kindSuspend, replicas.handleSuspend)
	rpc.Handle(kindFetch, replicas.handleFetch)
}

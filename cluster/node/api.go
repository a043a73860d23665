package node

import (
	"context"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"srsx/fsm"
)

// ID returns the id of this peer.
func (n *Node) ID() string { return n.config.ID }

// View calls f with the local state under a read lock. f should be short and must not call the
// node.
func (n *Node) View(f func(*fsm.State)) { n.machine.view(f) }

// Await waits until this peer has applied the log up to index.
func (n *Node) Await(ctx context.Context, index uint64) error { return n.machine.await(ctx, index) }

// AwaitFuture sends a request to raft and waits for its future or for the end of ctx. Use it for
// every future, because raft does not answer while its disk hangs or after Close.
func (n *Node) AwaitFuture(ctx context.Context, request func() raft.Future) error {
	return n.futures.await(ctx, request)
}

// Propose replicates commands and returns their results once a majority has stored them and this
// peer has applied them. The commands stay together and in order unless they exceed one entry. A
// follower forwards them, and waits for a leader if necessary.
//
// After ErrUnknownOutcome, any of the commands may be applied, now or later. All commands are safe
// to retry. After any other error, none was applied.
func (n *Node) Propose(ctx context.Context, commands ...fsm.Command) ([]fsm.Result, error) {
	return n.proposer.propose(ctx, commands)
}

// CommonVersion returns the newest version of batches that every member reads. The caller of Propose
// must not exceed it.
func (n *Node) CommonVersion() uint8 { return n.config.commonVersion() }

// Now returns the timestamp that this peer would give to a new entry.
func (n *Node) Now() time.Time { return n.clock.now() }

// Barrier waits until this peer has applied every entry committed before the call. A [Node.View]
// after it is linearizable. ErrNoLeader means that no leader could confirm its term.
func (n *Node) Barrier(ctx context.Context) error {
	err := n.reader.barrier(ctx)
	if err == nil {
		n.clock.noteCaughtUp()
	}

	return err
}

// Ask sends a question to the leader, which may be this peer, and waits for one if necessary. The
// leader calls Config.Answer once it is established. An error of Answer comes back as text.
//
// ErrUnknownOutcome means that the leader was lost during the call. After ErrNoLeader, ErrFenced,
// ErrHalted or ErrClosed, the question was not answered.
func (n *Node) Ask(ctx context.Context, question []byte) ([]byte, error) {
	return n.asker.ask(ctx, question)
}

// Majority asks all voters, which answer with Config.Poll, and returns nil as soon as a majority
// says yes. Otherwise it returns ErrNoMajority. ctx should have a deadline.
func (n *Node) Majority(ctx context.Context, question []byte) error {
	return n.poller.poll(ctx, question)
}

// Position asks a peer for its progress.
func (n *Node) Position(ctx context.Context, id string) (Position, error) {
	return n.positions.of(ctx, id)
}

// TransferLeadership makes the given voter the leader, or the most up-to-date one if id is empty.
// Any peer may call it. ErrNotFresh means that the voter lags or does not answer.
func (n *Node) TransferLeadership(ctx context.Context, id string) error {
	return n.leaderTransfer.transfer(ctx, id)
}

// RestoreSnapshot replaces the cluster's state, except its identity, with a backup. Any peer may
// call it. It returns when this peer has the new state, and only ctx bounds the wait. Concurrent
// proposals have an unknown outcome.
//
// After ErrTooLarge, ErrNoLeader or an error of fsm.Restore, nothing has changed.
func (n *Node) RestoreSnapshot(ctx context.Context, r io.Reader) error {
	return n.restorer.restore(ctx, r)
}

// KeepDirect makes the leader replicate to these members itself, until the next call. A replica must
// be among them for a heartbeat interval before it is promoted: raft counts a silent voter against
// the leader's majority.
func (n *Node) KeepDirect(ids []string) { n.transport.suspensions.keepDirect(ids) }

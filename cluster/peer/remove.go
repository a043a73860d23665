package peer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"srsx/cluster/internal/async"
	"srsx/cluster/membership/gossip"
	"srsx/cluster/membership/quorum"
	"srsx/cluster/node"
	"srsx/cluster/transport/port"
	"srsx/cluster/transport/rpc"
	"srsx/lb/jobs"
)

// Errors of ForceLeave and Remove.
var (
	ErrSelf      = errors.New("that is this peer itself: srsx leave takes it out")
	ErrNotMember = errors.New("this peer is in no cluster: ask one that is")
)

// remover takes this peer or another out of the cluster, by asking the leader.
type remover struct {
	*roster

	leading *leading
	leaving sync.Mutex    // held by Leave
	left    chan struct{} // see Peer.Left
}

// ForceLeave removes another peer, by name or id, from gossip and Raft. That peer can rejoin only
// after a restart. Errors match node.ErrUnknownMember, ErrSelf, ErrNotMember or
// [*quorum.NeededError].
func (rm *remover) ForceLeave(ctx context.Context, name string) error {
	other, err := rm.find(name)
	if err == nil && rm.isServer(other.ID) {
		return rm.forceRemove(ctx, name, other.ID)
	}
	switch {
	case err != nil:
	case other.Cluster != "" && !rm.inCluster():
		err = ErrNotMember
	default:
		err = rm.gossip.ForceLeave(ctx, other.ID)
	}
	if err != nil {
		return fmt.Errorf("force-leave %s: %w", name, err)
	}
	return nil
}

// Remove is like ForceLeave, but the peer must be in the Raft configuration.
func (rm *remover) Remove(ctx context.Context, name string) error {
	other, err := rm.find(name)
	if err == nil && !rm.isServer(other.ID) {
		err = node.ErrUnknownMember
	}
	if err != nil {
		return fmt.Errorf("remove %s: %w", name, err)
	}
	return rm.forceRemove(ctx, name, other.ID)
}

func (rm *remover) forceRemove(ctx context.Context, name, id string) error {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	if err := rm.remove(ctx, removal{ID: id, Gone: true}); err != nil {
		return fmt.Errorf("remove %s: %w", name, err)
	}
	return nil
}

// removal asks the leader to remove a server from Raft.
type removal struct {
	ID   string
	Gone bool // forced; otherwise the peer announces its own leave
}

// remove asks the leader until ctx ends. If the majority needs the peer, a forced removal fails
// at once, while a voluntary one waits for a replacement.
func (rm *remover) remove(ctx context.Context, r removal) error {
	return jobs.Retry(ctx, jobs.Backoff{Min: removePause}, func() (bool, error) {
		err := rm.removeOnce(ctx, r)
		return !r.Gone || !errors.As(err, new(*quorum.NeededError)), err
	})
}

func (rm *remover) removeOnce(ctx context.Context, r removal) error {
	leader := rm.node.Status().Leader
	switch leader {
	case "":
		return rm.askVotersToRemove(ctx, r)
	case rm.id:
		return rm.removeAsLeader(ctx, r)
	default:
		return rm.askToRemove(ctx, leader, r)
	}
}

// askVotersToRemove reaches a leader that this peer does not know. The leader removes a peer as soon
// as gossip shows it leaving, and sends it no more heartbeats. That may be before the peer has asked.
func (rm *remover) askVotersToRemove(ctx context.Context, r removal) error {
	if r.ID != rm.id {
		return node.ErrNoLeader
	}
	ctx, cancel := context.WithTimeout(ctx, 2*rm.config.scale(contactTimeout)) // the leader polls the others first
	defer cancel()
	voters := slices.DeleteFunc(rm.node.Servers(), func(s node.Server) bool { return !s.Voter || s.ID == rm.id })
	ask := func(s node.Server) (string, error) { return s.ID, rm.askToRemove(ctx, s.ID, r) }
	for _, err := range async.FanOut(voters, ask) {
		if err == nil {
			return nil
		}
	}
	return node.ErrNoLeader
}

// removeAsLeader runs on the leader. To remove itself, the leader hands over and the caller retries
// with the successor.
func (rm *remover) removeAsLeader(ctx context.Context, r removal) error {
	reconciler := rm.leading.reconciler.Load()
	if reconciler == nil {
		return node.ErrNotLeader
	}
	id := raft.ServerID(r.ID)
	switch {
	case r.ID == rm.id:
		if err := reconciler.MayLeave(ctx, id); err != nil {
			return err
		}
		if err := rm.node.TransferLeadership(ctx, ""); err != nil {
			return err
		}
		return node.ErrNotLeader
	case r.Gone:
		return reconciler.Remove(ctx, id, func(ctx context.Context) { rm.leading.declareGone(ctx, r.ID) })
	default:
		if err := rm.awaitLeaving(ctx, r.ID); err != nil {
			return err
		}
		return reconciler.Remove(ctx, id, func(context.Context) {})
	}
}

// awaitLeaving waits until gossip shows the peer leaving, or it would be added again.
func (rm *remover) awaitLeaving(ctx context.Context, id string) error {
	for {
		if m, _ := rm.gossip.Member(id); m.Leaving || m.State == gossip.Left {
			return nil
		}
		if !jobs.Sleep(ctx, gossipPause) {
			return fmt.Errorf("%w: gossip does not show the peer as leaving yet", ctx.Err())
		}
	}
}

// codeNeeded is the RPC code of a [quorum.NeededError].
const codeNeeded = rpc.FirstCode

func (rm *remover) askToRemove(ctx context.Context, leader string, r removal) error {
	request, err := json.Marshal(r)
	if err != nil {
		return err
	}
	_, err = rm.calls.Call(ctx, port.Target{ID: leader}, kindRemove, request)
	if refused, ok := errors.AsType[*rpc.CallError](err); ok && refused.Code == codeNeeded {
		return &quorum.NeededError{Reason: refused.Text}
	}
	return err
}

func (rm *remover) answerRemove(ctx context.Context, _ port.Peer, request []byte) ([]byte, error) {
	var r removal
	if err := json.Unmarshal(request, &r); err != nil {
		return nil, err
	}
	err := rm.removeAsLeader(ctx, r)
	if needed, ok := errors.AsType[*quorum.NeededError](err); ok {
		err = &rpc.CallError{Code: codeNeeded, Text: needed.Reason}
	}
	return nil, err
}

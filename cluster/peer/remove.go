package peer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"srsx/cluster/internal/async"
	"srsx/cluster/membership/gossip"
	"srsx/cluster/membership/quorum"
	"srsx/cluster/node"
	"srsx/cluster/transport/port"
	"srsx/cluster/transport/rpc"
)

const (
	commandTimeout = 10 * time.Second       // for an operator's command
	declareTimeout = 2 * time.Second        // for broadcasting a forced leave
	removePause    = 100 * time.Millisecond // between retries
	gossipPause    = 10 * time.Millisecond  // between polls of awaitLeaving
)

// Errors of ForceLeave and Remove.
var (
	ErrSelf      = errors.New("that is this peer itself: srsx leave takes it out")
	ErrNotMember = errors.New("this peer is in no cluster: ask one that is")
)

// ForceLeave removes another peer, by name or id, from gossip and Raft. That peer can rejoin only
// after a restart. Errors match node.ErrUnknownMember, ErrSelf, ErrNotMember or
// [*quorum.NeededError].
func (p *Peer) ForceLeave(ctx context.Context, name string) error {
	other, err := p.find(name)
	if err == nil && p.isServer(other.ID) {
		return p.forceRemove(ctx, name, other.ID)
	}
	switch {
	case err != nil:
	case other.Cluster != "" && !p.inCluster():
		err = ErrNotMember
	default:
		err = p.gossip.ForceLeave(ctx, other.ID)
	}
	if err != nil {
		return fmt.Errorf("force-leave %s: %w", name, err)
	}
	return nil
}

// Remove is like ForceLeave, but the peer must be in the Raft configuration.
func (p *Peer) Remove(ctx context.Context, name string) error {
	other, err := p.find(name)
	if err == nil && !p.isServer(other.ID) {
		err = node.ErrUnknownMember
	}
	if err != nil {
		return fmt.Errorf("remove %s: %w", name, err)
	}
	return p.forceRemove(ctx, name, other.ID)
}

func (p *Peer) forceRemove(ctx context.Context, name, id string) error {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	if err := p.remove(ctx, removal{ID: id, Gone: true}); err != nil {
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
func (p *Peer) remove(ctx context.Context, r removal) error {
	return async.Retry(ctx, removePause, func() (bool, error) {
		err := p.removeOnce(ctx, r)
		return !r.Gone || !errors.As(err, new(*quorum.NeededError)), err
	})
}

func (p *Peer) removeOnce(ctx context.Context, r removal) error {
	switch leader := p.Status().Leader; leader {
	case "":
		return p.askVotersToRemove(ctx, r)
	case p.id:
		return p.removeAsLeader(ctx, r)
	default:
		return p.askToRemove(ctx, leader, r)
	}
}

// askVotersToRemove reaches a leader that this peer does not know. The leader removes a peer as soon
// as gossip shows it leaving, and sends it no more heartbeats. That may be before the peer has asked.
func (p *Peer) askVotersToRemove(ctx context.Context, r removal) error {
	if r.ID != p.id {
		return node.ErrNoLeader
	}
	ctx, cancel := context.WithTimeout(ctx, 2*p.scale(contactTimeout)) // the leader polls the others first
	defer cancel()
	voters := slices.DeleteFunc(p.Servers(), func(s node.Server) bool { return !s.Voter || s.ID == p.id })
	for _, err := range async.FanOut(voters, func(s node.Server) (string, error) { return s.ID, p.askToRemove(ctx, s.ID, r) }) {
		if err == nil {
			return nil
		}
	}
	return node.ErrNoLeader
}

// removeAsLeader runs on the leader. To remove itself, the leader hands over and the caller retries
// with the successor.
func (p *Peer) removeAsLeader(ctx context.Context, r removal) error {
	reconciler := p.reconciler.Load()
	if reconciler == nil {
		return node.ErrNotLeader
	}
	id := raft.ServerID(r.ID)
	switch {
	case r.ID == p.id:
		if err := reconciler.MayLeave(ctx, id); err != nil {
			return err
		}
		if err := p.TransferLeadership(ctx, ""); err != nil {
			return err
		}
		return node.ErrNotLeader
	case r.Gone:
		return reconciler.Remove(ctx, id, func(ctx context.Context) { p.declareGone(ctx, r.ID) })
	default:
		if err := p.awaitLeaving(ctx, r.ID); err != nil {
			return err
		}
		return reconciler.Remove(ctx, id, func(context.Context) {})
	}
}

// declareGone marks a peer as departed in gossip, so that the leader does not add it again.
func (p *Peer) declareGone(ctx context.Context, id string) {
	ctx, cancel := context.WithTimeout(ctx, declareTimeout)
	defer cancel()
	_ = p.gossip.ForceLeave(ctx, id) // fails only if gossip does not know the peer
}

// awaitLeaving waits until gossip shows the peer leaving, or it would be added again.
func (p *Peer) awaitLeaving(ctx context.Context, id string) error {
	for {
		if m, _ := p.gossip.Member(id); m.Leaving || m.State == gossip.Left {
			return nil
		}
		if !async.Sleep(ctx, gossipPause) {
			return fmt.Errorf("%w: gossip does not show the peer as leaving yet", ctx.Err())
		}
	}
}

// codeNeeded is the RPC code of a [quorum.NeededError].
const codeNeeded = rpc.FirstCode

func (p *Peer) askToRemove(ctx context.Context, leader string, r removal) error {
	request, err := json.Marshal(r)
	if err != nil {
		return err
	}
	_, err = p.calls.Call(ctx, port.Target{ID: leader}, kindRemove, request)
	if refused, ok := errors.AsType[*rpc.CallError](err); ok && refused.Code == codeNeeded {
		return &quorum.NeededError{Reason: refused.Text}
	}
	return err
}

func (p *Peer) answerRemove(ctx context.Context, _ port.Peer, request []byte) ([]byte, error) {
	var r removal
	if err := json.Unmarshal(request, &r); err != nil {
		return nil, err
	}
	err := p.removeAsLeader(ctx, r)
	if needed, ok := errors.AsType[*quorum.NeededError](err); ok {
		err = &rpc.CallError{Code: codeNeeded, Text: needed.Reason}
	}
	return nil, err
}

// TransferLeadership hands over to a peer by name or id, or to the best one if name is empty.
func (p *Peer) TransferLeadership(ctx context.Context, name string) error {
	if name == "" {
		return p.Node.TransferLeadership(ctx, "")
	}
	other, err := p.lookUp(name)
	switch {
	case err != nil:
	case other.ID == p.Status().Leader:
		return nil
	case p.isServer(other.ID) && !p.isVoter(other.ID):
		err = fmt.Errorf("%w: it is a replica, and only a voter can lead", node.ErrNotFresh)
	case other.State == gossip.Failed && p.isServer(other.ID):
		err = fmt.Errorf("%w: it has failed", node.ErrNotFresh)
	}
	if err != nil {
		return fmt.Errorf("transfer leadership to %s: %w", name, err)
	}
	return p.Node.TransferLeadership(ctx, other.ID)
}

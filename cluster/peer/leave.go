package peer

import (
	"context"
	"errors"
	"fmt"

	"srsx/cluster/membership/gossip"
	"srsx/cluster/node"
)

// ErrLeaving means that a Leave is already in progress.
var ErrLeaving = errors.New("this peer is about to leave already")

// Leave removes this peer from the cluster permanently and closes Left. On ErrLeaving,
// node.ErrNoLeader or a [*quorum.NeededError] it stays a member. The last member may leave too;
// it keeps its data and resumes the cluster if restarted.
func (rm *remover) Leave(ctx context.Context) error {
	if !rm.leaving.TryLock() {
		return ErrLeaving
	}
	defer rm.leaving.Unlock()
	if err := rm.leaveRaft(ctx); err != nil {
		return fmt.Errorf("leave: %w", err)
	}
	MarkLeft(rm.config.Dir)
	rm.announceLeave(ctx)
	return nil
}

// leaveRaft asks the leader to remove this peer. It gossips Leaving first, or the leader would add
// it again.
func (rm *remover) leaveRaft(ctx context.Context) error {
	servers := rm.node.Servers()
	alone := len(servers) == 1 && servers[0].ID == rm.id
	if len(servers) == 0 || alone {
		return nil
	}
	if err := rm.setLeaving(true); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	err := rm.remove(ctx, removal{ID: rm.id})
	if err == nil {
		return nil
	}
	if errors.Is(err, node.ErrNoLeader) {
		err = fmt.Errorf("%w: the removal cannot be committed; stop this peer instead, and srsx force-leave it when there is a majority", err)
	}
	return errors.Join(err, rm.setLeaving(false))
}

func (rm *remover) setLeaving(leaving bool) error {
	return rm.gossip.UpdateMeta(func(m *gossip.Meta) { m.Leaving = leaving })
}

func (rm *remover) announceLeave(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), announceTimeout)
	defer cancel()
	if err := rm.gossip.Leave(ctx); err != nil {
		rm.log.WarnContext(ctx, "leave has not reached all peers", "err", err)
	}
	rm.log.InfoContext(ctx, "left the cluster")
	select {
	case <-rm.left:
	default:
		close(rm.left)
	}
}

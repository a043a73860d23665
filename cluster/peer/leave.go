package peer

import (
	"context"
	"errors"
	"fmt"
	"time"

	"srsx/cluster/membership/gossip"
	"srsx/cluster/node"
)

const (
	// leaveTimeout allows a restarting voter to return, or a replica to be promoted.
	leaveTimeout    = 10 * time.Second
	announceTimeout = 5 * time.Second
)

// ErrLeaving means that a Leave is already in progress.
var ErrLeaving = errors.New("this peer is about to leave already")

// Leave removes this peer from the cluster permanently and closes Left. On ErrLeaving,
// node.ErrNoLeader or a [*quorum.NeededError] it stays a member. The last member may leave too;
// it keeps its data and resumes the cluster if restarted.
func (p *Peer) Leave(ctx context.Context) error {
	if !p.leaving.TryLock() {
		return ErrLeaving
	}
	defer p.leaving.Unlock()
	if err := p.leaveRaft(ctx); err != nil {
		return fmt.Errorf("leave: %w", err)
	}
	MarkLeft(p.config.Dir)
	p.announceLeave(ctx)
	return nil
}

// leaveRaft asks the leader to remove this peer. It gossips Leaving first, or the leader would add
// it again.
func (p *Peer) leaveRaft(ctx context.Context) error {
	servers := p.Servers()
	if len(servers) == 0 || (len(servers) == 1 && servers[0].ID == p.id) {
		return nil
	}
	if err := p.setLeaving(true); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	err := p.remove(ctx, removal{ID: p.id})
	if err == nil {
		return nil
	}
	if errors.Is(err, node.ErrNoLeader) {
		err = fmt.Errorf("%w: the removal cannot be committed; stop this peer instead, and srsx force-leave it when there is a majority", err)
	}
	return errors.Join(err, p.setLeaving(false))
}

func (p *Peer) setLeaving(leaving bool) error {
	return p.gossip.UpdateMeta(func(m *gossip.Meta) { m.Leaving = leaving })
}

func (p *Peer) announceLeave(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), announceTimeout)
	defer cancel()
	if err := p.gossip.Leave(ctx); err != nil {
		p.log.WarnContext(ctx, "leave has not reached all peers", "err", err)
	}
	p.log.InfoContext(ctx, "left the cluster")
	select {
	case <-p.left:
	default:
		close(p.left)
	}
}

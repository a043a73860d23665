package peer

import (
	"context"
	"errors"
	"slices"
	"time"

	"srsx/cluster/membership/gossip"
	"srsx/cluster/transport/port"
)

// A peer that lost its disk returns with its name and a new id. It never inherits the old id, and
// so never its vote: the leader removes the old member, and then adds the new one like any other.

// replaceSilentAfter applies to a failed member whose address gives no answer at all.
const replaceSilentAfter = 10 * time.Second

// superseded reports whether m has failed and a live peer has its name.
func superseded(m gossip.Member, members []gossip.Member) bool {
	return m.State == gossip.Failed &&
		slices.ContainsFunc(members, func(o gossip.Member) bool { return o.Name == m.Name && o.State == gossip.Alive })
}

// awaitsName reports whether m must stay out of Raft because its name still has another holder.
func (p *Peer) awaitsName(m gossip.Member, members []gossip.Member) bool {
	return slices.ContainsFunc(members, func(o gossip.Member) bool {
		return o.Name == m.Name && o.ID != m.ID && (p.isServer(o.ID) || (o.State != gossip.Left && m.Cluster == ""))
	}) && !p.isServer(m.ID)
}

// replaceDead declares superseded members gone, until ctx ends. It runs on the leader, whose
// reconciler then removes them.
func (p *Peer) replaceDead(ctx context.Context) {
	for sleepAligned(ctx) {
		members := p.gossip.Members()
		for _, m := range members {
			if superseded(m, members) && p.confirmDead(ctx, m) && ctx.Err() == nil {
				p.declareGone(ctx, m.ID)
			}
		}
	}
}

// confirmDead probes the cluster port, because gossip also fails a peer whose gossip port is blocked.
func (p *Peer) confirmDead(ctx context.Context, m gossip.Member) bool {
	err := p.port.Probe(ctx, port.Target{ID: m.ID})
	if errors.Is(err, port.ErrProcessDied) || errors.Is(err, port.ErrWrongNode) {
		return true
	}
	return err != nil && !errors.Is(err, port.ErrUntrusted) && time.Since(m.Since) > p.scale(replaceSilentAfter)
}

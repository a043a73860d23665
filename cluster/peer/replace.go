package peer

import (
	"context"
	"errors"
	"slices"
	"time"

	"srsx/cluster/internal/async"
	"srsx/cluster/membership/gossip"
	"srsx/cluster/transport/port"
	"srsx/lb/jobs"
)

// A peer that lost its disk returns with its name and a new id. It never inherits the old id, and
// so never its vote: the leader removes the old member, and then adds the new one like any other.

// superseded reports whether m has failed and a live peer has its name.
func superseded(m gossip.Member, members []gossip.Member) bool {
	return m.State == gossip.Failed &&
		slices.ContainsFunc(members, func(o gossip.Member) bool { return o.Name == m.Name && o.State == gossip.Alive })
}

// replaceDead declares superseded members gone, until ctx ends. It runs on the leader, whose
// reconciler then removes them.
func (l *leading) replaceDead(ctx context.Context) {
	for jobs.Sleep(ctx, async.UntilNext(pollInterval)) {
		members := l.gossip.Members()
		for _, m := range members {
			if superseded(m, members) && l.confirmDead(ctx, m) && ctx.Err() == nil {
				l.declareGone(ctx, m.ID)
			}
		}
	}
}

// confirmDead probes the cluster port, because gossip also fails a peer whose gossip port is blocked.
func (l *leading) confirmDead(ctx context.Context, m gossip.Member) bool {
	err := l.port.Probe(ctx, port.Target{ID: m.ID})
	if errors.Is(err, port.ErrProcessDied) || errors.Is(err, port.ErrWrongNode) {
		return true
	}
	return err != nil && !errors.Is(err, port.ErrUntrusted) && time.Since(m.Since) > l.config.scale(replaceSilentAfter)
}

// declareGone marks a peer as departed in gossip, so that the leader does not add it again.
func (l *leading) declareGone(ctx context.Context, id string) {
	ctx, cancel := context.WithTimeout(ctx, declareTimeout)
	defer cancel()
	_ = l.gossip.ForceLeave(ctx, id) // fails only if gossip does not know the peer
}

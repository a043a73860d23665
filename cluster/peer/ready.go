package peer

import (
	"cmp"
	"context"
	"errors"
	"time"

	"srsx/cluster/internal/async"
	"srsx/cluster/membership/gossip"
	"srsx/cluster/membership/quorum"
)

const joinedInterval = 100 * time.Millisecond

// Ready returns nil once this peer has joined, so that a rolling replacement may take the next
// one, and an error again if it is removed. It ignores later outages; see [Peer.Decisive].
func (p *Peer) Ready() error {
	switch {
	case p.gossip.Removed():
		return errRemoved
	case p.joined.Load(), p.wasMember && (p.config.StartReady || p.startedAlone()):
		return nil
	}
	return cmp.Or(p.Decisive(), errors.New("joining the cluster: this peer is catching up, or waits to become a voter"))
}

// startedAlone reports whether too few voters run. A former member then serves what it knows, and
// must not hold up the start of the others.
func (p *Peer) startedAlone() bool {
	select {
	case <-p.gossip.Tried():
		return p.Status().Leader == "" && !p.census().hasMajority()
	default:
		return false
	}
}

// awaitJoined sets p.joined when this peer has its role and all committed entries.
func (p *Peer) awaitJoined(ctx context.Context) error {
	for async.Sleep(ctx, joinedInterval) {
		if self, _ := p.gossip.Member(p.id); self.Cluster == "" || p.Node.Decisive() != nil || !p.hasRole(ctx) {
			continue
		}
		last := p.Status().Last // includes the configuration, which takes effect before its commit
		if p.Barrier(ctx) == nil && p.Status().Committed >= last && p.hasRole(ctx) {
			p.joined.Store(true)
			break
		}
	}
	return nil
}

// hasRole reports whether this peer is a voter, or a replica that the cluster does not need as one.
func (p *Peer) hasRole(ctx context.Context) bool {
	if member := p.isServer(p.id); !member || p.config.NonVoter || p.isVoter(p.id) {
		return member
	}
	voters := 0
	replicas := 0
	for _, s := range p.Servers() {
		switch m, _ := p.gossip.Member(s.ID); {
		case s.Voter && !p.wasMember && !p.answers(ctx, s.ID):
			return false // a replica will take its vote
		case s.Voter:
			voters++
		case m.State == gossip.Alive && !m.NonVoter:
			replicas++
		}
	}
	return voters >= quorum.InitialVoters(voters+replicas)
}

func (p *Peer) answers(ctx context.Context, id string) bool {
	ctx, cancel := context.WithTimeout(ctx, p.scale(contactTimeout))
	defer cancel()
	_, err := p.Position(ctx, id)
	return err == nil
}

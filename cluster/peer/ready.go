package peer

import (
	"cmp"
	"context"
	"errors"

	"srsx/cluster/membership/gossip"
	"srsx/cluster/membership/quorum"
	"srsx/lb/jobs"
)

// Ready returns nil once this peer has joined, so that a rolling replacement may take the next
// one, and an error again if it is removed. It ignores later outages; see [Peer.Decisive].
func (c *condition) Ready() error {
	switch {
	case c.gossip.Removed():
		return errRemoved
	case c.joined.Load():
		return nil
	case c.wasMember && c.config.StartReady, c.wasMember && c.startedAlone():
		return nil
	}
	return cmp.Or(c.decisive(), errors.New("joining the cluster: this peer is catching up, or waits to become a voter"))
}

// OthersDecide reports whether this peer's disk has failed, while a majority of the voters is alive and can write.
// A peer that only lacks a leader cannot tell whether the others have one.
func (p *Peer) OthersDecide() bool {
	self, _ := p.gossip.Member(p.id)

	return self.DiskFailed && p.census().hasMajority()
}

// startedAlone reports whether too few voters run. A former member then serves what it knows, and
// must not hold up the start of the others.
func (c *condition) startedAlone() bool {
	select {
	case <-c.gossip.Tried():
		return c.node.Status().Leader == "" && !c.census().hasMajority()
	default:
		return false
	}
}

// awaitJoined sets joined when this peer has its role and all committed entries.
func (c *condition) awaitJoined(ctx context.Context) error {
	for jobs.Sleep(ctx, joinedInterval) {
		self, _ := c.gossip.Member(c.id)
		if self.Cluster == "" || c.node.Decisive() != nil || !c.hasRole(ctx) {
			continue
		}
		last := c.node.Status().Last // includes the configuration, which takes effect before its commit
		if c.node.Barrier(ctx) == nil && c.node.Status().Committed >= last && c.hasRole(ctx) {
			c.joined.Store(true)
			break
		}
	}
	return nil
}

// hasRole reports whether this peer is a voter, or a replica that the cluster does not need as one.
func (c *condition) hasRole(ctx context.Context) bool {
	member := c.isServer(c.id)
	if !member || c.config.NonVoter || c.isVoter(c.id) {
		return member
	}
	voters := 0
	replicas := 0
	for _, s := range c.node.Servers() {
		m, _ := c.gossip.Member(s.ID)
		switch {
		case s.Voter && !c.wasMember && !c.answers(ctx, s.ID):
			return false // a replica will take its vote
		case s.Voter:
			voters++
		case m.State == gossip.Alive && !m.NonVoter:
			replicas++
		}
	}
	return voters >= quorum.InitialVoters(voters+replicas)
}

func (c *condition) answers(ctx context.Context, id string) bool {
	ctx, cancel := context.WithTimeout(ctx, c.config.scale(contactTimeout))
	defer cancel()
	_, err := c.node.Position(ctx, id)
	return err == nil
}

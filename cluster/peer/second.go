package peer

import (
	"context"
	"fmt"
	"sync"

	"srsx/cluster/internal/durable"
	"srsx/cluster/membership/gossip"
)

// olderClusterFile names a member of the cluster that this peer should have joined. The mark outlasts a restart
// and the silence of that cluster, because neither brings its keys here.
const olderClusterFile = "older-cluster"

// secondCluster records that this peer has founded a cluster while another one was missing a peer of its name.
type secondCluster struct {
	once   sync.Once
	known  chan struct{}
	member string // of the older cluster; set before known is closed
}

// noteOlderCluster takes the name of a member, or "" for none.
func (s *secondCluster) noteOlderCluster(member string) {
	if member == "" {
		return
	}

	s.once.Do(func() {
		s.member = member
		close(s.known)
	})
}

// onOlderCluster concerns only a peer that founds alone. Otherwise a forgotten host could stop a whole new cluster.
func (p *Peer) onOlderCluster(member string) {
	if p.config.Expect == 1 {
		p.second.noteOlderCluster(member)
	}
}

// FoundedTwice is closed when [Peer.CheckFounding] begins to fail.
func (p *Peer) FoundedTwice() <-chan struct{} { return p.second.known }

// CheckFounding returns an error if this peer has founded a second cluster. It must then admit no client.
func (p *Peer) CheckFounding() error {
	select {
	case <-p.second.known:
	default:
		return nil
	}

	member := p.second.member
	dir := p.config.Dir

	return &conditionError{
		fmt.Errorf("this peer has founded a second cluster, without the keys and rules of the older cluster of %s", member),
		fmt.Sprintf("stop it, empty %s, and start it with \"join: %s\"; if the older cluster is retired, stop that, remove %s and restart",
			dir.Path("."), member, dir.Path(olderClusterFile)),
	}
}

// watchFounding logs and saves the mark. It returns then, or when ctx ends.
func (p *Peer) watchFounding(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-p.second.known:
	}

	_ = durable.WriteFile(p.config.Dir.Path(olderClusterFile), []byte(p.second.member+"\n")) // the members repeat their notice
	p.log.ErrorContext(ctx, "clients are refused", "why", p.CheckFounding(), "next", "srsx status has the steps")

	return nil
}

// MissingSeeds returns some hosts for -join, if this peer's settings would found a second cluster on an empty disk.
func (p *Peer) MissingSeeds() (seeds []string) {
	const enough = 3

	if p.config.Expect != 1 || len(p.config.Join)+len(p.config.RetryJoin) > 0 {
		return nil
	}

	for _, m := range p.Known() {
		if m.ID != p.id && m.State != gossip.Left {
			seeds = append(seeds, m.Gossip.String())
		}
	}

	return seeds[:min(len(seeds), enough)]
}

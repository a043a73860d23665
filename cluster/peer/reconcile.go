package peer

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"srsx/cluster/internal/async"
	"srsx/cluster/membership/gossip"
	"srsx/cluster/membership/quorum"
	"srsx/cluster/node"
)

const (
	initPause      = 200 * time.Millisecond // between attempts of initCluster
	contactTimeout = time.Second
)

// reconcile runs lead during each term in which this peer is the leader.
func (p *Peer) reconcile(ctx context.Context) error {
	var leadership node.Leadership
	for ctx.Err() == nil {
		term, endTerm := context.WithCancel(ctx)
		var leading sync.WaitGroup
		if leadership.Established {
			leading.Go(func() { p.lead(term) })
		}
		select {
		case leadership = <-p.leadership:
		case <-ctx.Done():
		}
		endTerm()
		leading.Wait()
	}
	return nil
}

// lead initializes a new cluster and then manages its membership until ctx ends.
func (p *Peer) lead(ctx context.Context) {
	for err := p.initCluster(ctx); err != nil; err = p.initCluster(ctx) {
		p.log.WarnContext(ctx, "cannot commit the cluster id", "err", err)
		if !async.Sleep(ctx, initPause) {
			return
		}
	}
	reconciler := quorum.NewReconciler(quorum.Config{
		Self: raft.ServerID(p.id), Raft: p.Raft(), Await: p.AwaitFuture,
		Cluster: p.clusterID, Commands: p.requiredVersion,
		Peers: p.quorumPeers, Contacts: p.contacts, Changed: p.gossip.Changed(), Log: p.log,
	})
	p.reconciler.Store(reconciler)
	defer p.reconciler.Store(nil)
	var replacing sync.WaitGroup
	defer replacing.Wait()
	replacing.Go(func() { p.replaceDead(ctx) })
	reconciler.Run(ctx)
}

func (p *Peer) quorumPeers() []quorum.Peer {
	var peers []quorum.Peer
	members := p.gossip.Members()
	namesakes := make(map[string][]gossip.Member, len(members))
	for _, m := range members {
		namesakes[m.Name] = append(namesakes[m.Name], m)
	}
	for _, m := range members {
		if p.awaitsName(m, namesakes[m.Name]) {
			continue
		}
		peers = append(peers, quorum.Peer{
			ID: raft.ServerID(m.ID), Name: m.Name, Address: raft.ServerAddress(m.ClusterAddr),
			Alive: m.State == gossip.Alive, Left: m.State == gossip.Left, Leaving: m.Leaving,
			Cluster: m.Cluster, NonVoter: m.NonVoter, Commands: m.Commands,
		})
	}
	return peers
}

// contacts polls servers for their log positions. Any of them may be promoted, so the leader
// replicates to them itself.
func (p *Peer) contacts(ctx context.Context, c raft.Configuration) map[raft.ServerID]quorum.Contact {
	ids := make([]string, len(c.Servers))
	for i, s := range c.Servers {
		ids[i] = string(s.ID)
	}
	p.KeepDirect(ids)
	ctx, cancel := context.WithTimeout(ctx, contactTimeout)
	defer cancel()
	return maps.Collect(async.FanOut(c.Servers, func(s raft.Server) (raft.ServerID, quorum.Contact) {
		if string(s.ID) == p.id {
			return s.ID, quorum.Contact{}
		}
		position, err := p.Position(ctx, string(s.ID))
		return s.ID, quorum.Contact{Answered: err == nil && position.Healthy, Term: position.Term, LastIndex: position.Last}
	}))
}

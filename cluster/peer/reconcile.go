package peer

import (
	"cmp"
	"context"
	"crypto/rand"
	"maps"
	"sync"
	"sync/atomic"
	"uuid"

	"github.com/hashicorp/raft"

	"srsx/cluster/internal/async"
	"srsx/cluster/membership/founding"
	"srsx/cluster/membership/gossip"
	"srsx/cluster/membership/quorum"
	"srsx/cluster/node"
	"srsx/fsm"
	"srsx/lb/jobs"
)

// leading is the work of this peer while it leads: it initializes a new cluster, and keeps the Raft
// configuration in line with gossip.
type leading struct {
	*roster

	founding   *founding.Participant
	leadership chan node.Leadership              // the newest, from the node
	reconciler atomic.Pointer[quorum.Reconciler] // nil unless this peer leads
}

// reconcile runs lead during each term in which this peer is the leader.
func (l *leading) reconcile(ctx context.Context) error {
	var leadership node.Leadership
	for ctx.Err() == nil {
		term, endTerm := context.WithCancel(ctx)
		var running sync.WaitGroup
		if leadership.Established {
			running.Go(func() { l.lead(term) })
		}
		select {
		case leadership = <-l.leadership:
		case <-ctx.Done():
		}
		endTerm()
		running.Wait()
	}
	return nil
}

// lead initializes a new cluster and then manages its membership until ctx ends.
func (l *leading) lead(ctx context.Context) {
	for {
		err := l.initCluster(ctx)
		if err == nil {
			break
		}
		l.log.WarnContext(ctx, "cannot commit the cluster id", "err", err, "next", "srsx members shows missing peers")
		if !jobs.Sleep(ctx, initPause) {
			return
		}
	}
	reconciler := quorum.NewReconciler(quorum.Config{
		Self: raft.ServerID(l.id), Raft: l.node.Raft(), Await: l.node.AwaitFuture,
		Cluster: l.clusterID,
		Peers:   l.quorumPeers, Contacts: l.contacts, Changed: l.gossip.Changed(), Log: l.log,
	})
	l.reconciler.Store(reconciler)
	defer l.reconciler.Store(nil)
	var replacing sync.WaitGroup
	defer replacing.Wait()
	replacing.Go(func() { l.replaceDead(ctx) })
	reconciler.Run(ctx)
}

// initCluster commits a new cluster's UUID and secret. The first leader need not be the founder.
func (l *leading) initCluster(ctx context.Context) error {
	if l.clusterID() != "" {
		return nil
	}
	found := fsm.Found{ID: cmp.Or(l.founding.Status().Proposed, uuid.New().String())}
	_, _ = rand.Read(found.Secret[:]) // never fails
	_, err := l.node.Propose(ctx, found)
	return err
}

func (l *leading) quorumPeers() []quorum.Peer {
	var peers []quorum.Peer
	members := l.gossip.Members()
	namesakes := make(map[string][]gossip.Member, len(members))
	for _, m := range members {
		namesakes[m.Name] = append(namesakes[m.Name], m)
	}
	for _, m := range members {
		if l.awaitsName(m, namesakes[m.Name]) {
			continue
		}
		peers = append(peers, quorum.Peer{
			ID: raft.ServerID(m.ID), Name: m.Name, Address: raft.ServerAddress(m.ClusterAddr),
			Alive: m.State == gossip.Alive, Left: m.State == gossip.Left, Leaving: m.Leaving,
			Cluster: m.Cluster, NonVoter: m.NonVoter,
		})
	}
	return peers
}

// contacts polls servers for their log positions. Any of them may be promoted, so the leader
// replicates to them itself.
func (l *leading) contacts(ctx context.Context, c raft.Configuration) map[raft.ServerID]quorum.Contact {
	ids := make([]string, len(c.Servers))
	for i, s := range c.Servers {
		ids[i] = string(s.ID)
	}
	l.node.KeepDirect(ids)
	ctx, cancel := context.WithTimeout(ctx, contactTimeout)
	defer cancel()
	return maps.Collect(async.FanOut(c.Servers, func(s raft.Server) (raft.ServerID, quorum.Contact) {
		if string(s.ID) == l.id {
			return s.ID, quorum.Contact{}
		}
		position, err := l.node.Position(ctx, string(s.ID))
		return s.ID, quorum.Contact{Answered: err == nil && position.Healthy, Term: position.Term, LastIndex: position.Last}
	}))
}

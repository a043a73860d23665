package agent

import (
	"context"
	"io"
	"net/netip"
	"slices"
	"time"

	"srsx/cluster/membership/gossip"
	"srsx/cluster/node"
	clusterpeer "srsx/cluster/peer"
	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/jobs"
	"srsx/lb/replicated"
	"srsx/proxy/admin"
)

// raftGroup is the peerGroup of -lb raft.
type raftGroup struct {
	*clusterpeer.Peer

	balancer *replicated.Balancer
	store    lb.Store
}

func (a *agent) openRaft(ctx context.Context) error {
	c := a.config
	epoch := newEpoch()
	b := a.newReplicated(epoch)
	opened, err := clusterpeer.Open(ctx, clusterpeer.Config{
		Dir: a.dir, Name: a.node, ClusterName: c.ClusterName, Version: a.process.Version, Epoch: epoch, Jobs: jobs.Track,
		Listen: c.Cluster, GossipListen: c.Gossip, Advertise: a.listeners.AdvertisedHost(c.Cluster), GossipAdvertise: a.listeners.AdvertisedHost(c.Gossip),
		SystemAddr: a.listeners.SystemAddress(), MediaPorts: a.listeners.MediaPorts(), MediaHosts: a.listeners.MediaHosts(),
		Join: c.Join, RetryJoin: c.RetryJoin, Expect: c.BootstrapExpect, NonVoter: c.NonVoter,
		Key: c.Encrypt, Certificates: c.ClusterCertificates(), Multiplier: c.RaftMultiplier,
		Observer: b, Answer: a.peers.AnswerAsLeader, Poll: a.peers.AnswerAsVoter, OnLeadership: func(l node.Leadership) { b.SetLeader(l.Established) },
		Vitals: a.vitals, Media: a.answerPeer, StartReady: a.startsReady(), OnClosedPort: a.tellSeed, Log: a.log,
	})
	if err != nil {
		return err
	}

	a.raft = &raftGroup{Peer: opened, balancer: b, store: a.store}
	a.balancer = b
	a.group = a.raft
	connectPeers(a.peers, group.Backend{
		AskPeer: opened.AskPeer, AskLeader: opened.Ask, AskVoters: opened.Majority, Live: a.raft.live, Known: a.raft.known,
	}, a.raft, b)

	return nil
}

// tellSeed lets a peer that runs without a cluster log that this one wants to join it. Such a peer
// has no gossip port. Its system API is known only if it uses the default ports.
func (a *agent) tellSeed(ctx context.Context, seed netip.AddrPort) {
	const defaultGossip, defaultSystemAPI = 12027, 12025
	if seed.Port() == defaultGossip {
		admin.AnnounceJoin(ctx, netip.AddrPortFrom(seed.Addr(), defaultSystemAPI), a.node)
	}
}

func (g *raftGroup) serve(ctx context.Context) error { return g.Serve(ctx) }
func (g *raftGroup) runBalancer(ctx context.Context) { g.balancer.Run(ctx, g.Peer) }
func (g *raftGroup) leader() string                  { return g.NameOf(g.Status().Leader) }

func (g *raftGroup) live() []group.Member { return fromGossip(g.Alive()) }

func (g *raftGroup) known() []group.Member {
	members := fromGossip(g.Known())

	for _, server := range g.Servers() {
		if g.NameOf(server.ID) == "" { // it was gone before this peer joined the gossip
			members = append(members, group.Member{ID: server.ID, Name: server.ID, State: group.Absent})
		}
	}
	for _, name := range g.redisPeers() {
		members = append(members, group.Member{Name: name, State: group.Absent})
	}

	return members
}

func fromGossip(list []gossip.Member) []group.Member {
	members := make([]group.Member, len(list))
	for i, m := range list {
		members[i] = group.Member{ID: m.ID, Name: m.Name, State: group.State(m.State.String()), Addr: m.Gossip.Addr(), KeepsVisits: m.KeepsVisits}
	}

	return members
}

func (g *raftGroup) members() []admin.Member {
	leader := g.Status().Leader
	servers := g.Servers()
	var members []admin.Member
	for _, known := range g.Members(context.Background()) {
		view := admin.Member{
			Name: known.Name, Addr: known.ClusterAddr, State: known.State.String(), Version: known.Version, System: known.SystemAddr,
			Gossip: known.Gossip.String(), Streams: known.Streams, Sessions: known.Sessions, Insecure: known.Insecure, Serves: known.Serves,
		}
		i := slices.IndexFunc(servers, func(s node.Server) bool { return s.ID == known.ID })
		switch {
		case known.ID == leader:
			view.Role = "leader"
			view.Leader = true
		case i < 0:
			view.Role = "none"
		case servers[i].Voter:
			view.Role = "voter"
		default:
			view.Role = "non-voter"
		}
		members = append(members, view)
	}
	return members
}

func (g *raftGroup) writeSnapshot(w io.Writer) error {
	_, err := g.SaveSnapshot(w)
	return err
}

func (g *raftGroup) Freshness() admin.Freshness {
	status := g.Status()
	f := admin.Freshness{Applied: status.Applied, Stale: status.Leader == "" || status.Fenced || status.Halted != nil}
	if !status.LastContact.IsZero() {
		f.LastContact = time.Since(status.LastContact)
	}
	return f
}

// leave removes this peer from the cluster, which then stops the process. It fails /readyz first,
// because a peer outside the cluster cannot place streams.
func (a *agent) leave(ctx context.Context) error {
	const maxDelay = 15 * time.Second // the client gives up after 30 s
	undo := a.admin.Drain()
	delayed := time.Now().Add(min(a.drainDelay(), maxDelay))
	moving, cancel := context.WithTimeout(ctx, maxDelay)
	defer cancel()
	offerChannels := a.channels.Leave(moving)
	jobs.Sleep(ctx, time.Until(delayed))
	err := a.raft.Leave(ctx)
	if err != nil {
		undo()
		offerChannels()
	}
	return err
}

// resignLeadership transfers leadership, so that the others need not wait for an election timeout.
func (a *agent) resignLeadership(ctx context.Context) {
	if a.raft == nil || !a.raft.Status().Established || len(a.raft.Servers()) < 2 {
		return
	}
	const timeout = time.Second // the election may take half of it
	ctx, cancel := context.WithTimeout(ctx, timeout*time.Duration(a.config.RaftMultiplier))
	defer cancel()
	if err := a.raft.TransferLeadership(ctx, ""); err != nil {
		a.log.InfoContext(ctx, "leadership not handed over", "err", err)
		return
	}
	a.log.InfoContext(ctx, "leadership handed over")
}

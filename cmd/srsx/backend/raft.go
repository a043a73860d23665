package backend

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
	"srsx/lb/replicated"
	"srsx/proxy/admin"
	"srsx/proxy/admin/client"
	"srsx/proxy/inet/hostnet"
)

// Raft is the Fleet of -lb raft.
type Raft struct {
	*clusterpeer.Peer

	balancer *replicated.Balancer
	store    lb.Store
}

func (b *Backend) openRaft(ctx context.Context) error {
	c := b.config.Settings
	addresses := b.config.Addresses
	epoch := b.newEpoch()
	balancer := b.newReplicated(epoch)

	opened, err := clusterpeer.Open(ctx, clusterpeer.Config{
		Dir: b.config.Dir, Name: b.config.Node, ClusterName: c.ClusterName, Version: b.config.Version, Epoch: epoch,
		Listen: c.Cluster, GossipListen: c.Gossip, Advertise: addresses.AdvertisedHost(c.Cluster), GossipAdvertise: addresses.AdvertisedHost(c.Gossip),
		SystemAddr: addresses.SystemAddress(), MediaPorts: addresses.MediaPorts(), MediaHosts: addresses.MediaHosts(),
		Join: c.Join, RetryJoin: c.RetryJoin, Expect: c.BootstrapExpect, NonVoter: c.NonVoter, ServesAlone: c.ServeAlone,
		IsThisHost: func(addr netip.Addr) bool { return hostnet.Has(addr) || hostnet.IsContainer(addr) },
		Key:        c.Encrypt, Certificates: c.ClusterCertificates(), Multiplier: c.RaftMultiplier,
		Observer: balancer, Answer: b.config.Peers.AnswerAsLeader, Poll: b.config.Peers.AnswerAsVoter,
		OnLeadership: func(l node.Leadership) { balancer.SetLeader(l.Established) },
		Vitals:       b.config.Vitals, Media: b.config.Answer, StartReady: b.config.StartsReady, OnClosedPort: b.tellSeed, Log: b.config.Log,
	})
	if err != nil {
		return err
	}

	b.Raft = &Raft{Peer: opened, balancer: balancer, store: b.config.Store}
	b.Balancer = balancer
	b.Fleet = b.Raft
	connectPeers(b.config.Peers, group.Backend{
		AskPeer: opened.AskPeer, AskLeader: opened.Ask, AskVoters: opened.Majority, Live: b.Raft.live, Known: b.Raft.known,
	}, b.Raft, balancer)

	return nil
}

// tellSeed lets a peer that runs without a cluster log that this one wants to join it. Such a peer
// has no gossip port. Its system API is known only if it uses the default ports.
func (b *Backend) tellSeed(ctx context.Context, seed netip.AddrPort) {
	const defaultGossip, defaultSystemAPI = 12027, 12025
	if seed.Port() == defaultGossip {
		admin.AnnounceJoin(ctx, netip.AddrPortFrom(seed.Addr(), defaultSystemAPI), b.config.Node)
	}
}

// RunBalancer runs the balancer on this log, until ctx ends.
func (g *Raft) RunBalancer(ctx context.Context) { g.balancer.Run(ctx, g.Peer) }

// Leader returns the leader's name, or "" if there is none.
func (g *Raft) Leader() string { return g.NameOf(g.Status().Leader) }

// LastChange returns the leader's name, and why the one before has gone.
func (g *Raft) LastChange() (leader, reason string) {
	change := g.Peer.LastChange()
	return g.NameOf(change.Leader), change.Reason
}

func (g *Raft) live() []group.Member { return fromGossip(g.Alive()) }

func (g *Raft) known() []group.Member {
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
		members[i] = group.Member{ID: m.ID, Name: m.Name, State: group.State(m.State.String()), Addr: m.Gossip.Addr()}
	}

	return members
}

func (g *Raft) members() []client.Member {
	leader := g.Status().Leader
	servers := g.Servers()
	var members []client.Member
	for _, known := range g.Members(context.Background()) {
		view := client.Member{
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

// WriteSnapshot writes this peer's copy of the state.
func (g *Raft) WriteSnapshot(w io.Writer) error {
	_, err := g.SaveSnapshot(w)
	return err
}

// Freshness says how current this peer's copy of the state is.
func (g *Raft) Freshness() client.Freshness {
	status := g.Status()
	f := client.Freshness{Applied: status.Applied, Stale: status.Leader == "" || status.Fenced || status.Halted != nil}
	if !status.LastContact.IsZero() {
		f.LastContact = time.Since(status.LastContact)
	}

	return f
}

// ResignLeadership transfers leadership, so that the others need not wait for an election timeout.
func (b *Backend) ResignLeadership(ctx context.Context) {
	if b.Raft == nil || !b.Raft.Status().Established || len(b.Raft.Servers()) < 2 {
		return
	}

	const timeout = time.Second // the election may take half of it
	ctx, cancel := context.WithTimeout(ctx, timeout*time.Duration(b.config.Settings.RaftMultiplier))
	defer cancel()
	if err := b.Raft.TransferLeadership(ctx, ""); err != nil {
		b.config.Log.InfoContext(ctx, "leadership not handed over", "err", err)
		return
	}

	b.config.Log.InfoContext(ctx, "leadership handed over")
}

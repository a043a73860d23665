package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"srsx/cluster"
	"srsx/cluster/gossip"
	"srsx/cluster/keyring"
	clusterpeer "srsx/cluster/peer"
	clusterport "srsx/cluster/port"
	"srsx/cluster/quorum"
	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/replicated"
	"srsx/proxy/admin"
)

// backend is a balancer as this command steers it.
type backend interface {
	lb.Balancer
	SetPolicy(p fsm.Policy)
}

// member is this peer's part in a cluster.
type member struct {
	*clusterpeer.Peer

	balancer *replicated.Balancer
}

// joinCluster opens this peer's part in the cluster; startCluster follows.
func (a *agent) joinCluster(ctx context.Context) error {
	c := &a.config
	a.keyless = a.withoutKey()
	now := time.Now()
	b := replicated.New(replicated.Config{
		Holder: fsm.Holder{Peer: a.dir.NodeID(), Epoch: a.epoch(now)}, Policy: c.policy(), Limits: c.sections.Limits.decisions(), TTL: c.originTTL,
	})
	opened, err := clusterpeer.Open(ctx, clusterpeer.Config{
		Dir: a.dir, Name: a.node, ClusterName: c.clusterName, Version: a.version, Epoch: uint64(now.UnixMilli()), //nolint:gosec // after 1970

		Listen: c.cluster, GossipListen: c.gossip, Advertise: a.advertisedHost(c.cluster), GossipAdvertise: a.advertisedHost(c.gossip),
		SystemAddr: a.systemAddress(), Serves: a.servesEdges(), MediaHosts: a.mediaHosts(),
		Join: c.join, RetryJoin: c.retryJoin, Expect: c.bootstrapExpect, NonVoter: c.nonVoter,
		Key: c.encrypt, Certificates: c.clusterCertificates(), Multiplier: c.raftMultiplier,
		Observer: b, Answer: b.Answer, Witness: b.Witness, OnLeadership: func(l cluster.Leadership) { b.Lead(l.Established) },
		Vitals: a.vitals, Media: a.answerMedia, Log: a.log,
	})
	if err != nil {
		return err
	}
	a.member = &member{Peer: opened, balancer: b}
	a.balancer, a.company = b, a.member
	return nil
}

// startCluster works for the cluster until ctx ends.
func (a *agent) startCluster(ctx context.Context) {
	a.asPeer(ctx, a.member.Serve, func(ctx context.Context) error {
		a.member.balancer.Run(ctx, a.member.Node)
		return nil
	})
}

// asPeer does what one process of a peer does at a time, until ctx ends or another process
// does it.
func (a *agent) asPeer(ctx context.Context, works ...func(context.Context) error) {
	ctx, cancel := context.WithCancel(ctx)
	var working sync.WaitGroup
	for _, work := range works {
		working.Add(1)
		a.serving.Go(func() error {
			defer working.Done()
			return work(ctx)
		})
	}
	before := a.cease
	a.cease = func() { before(); cancel(); working.Wait() }
}

// left is closed when this peer has left its cluster; nil: it is in none.
func (a *agent) left() <-chan struct{} {
	if a.member == nil {
		return nil
	}
	return a.member.Left()
}

// leave has load balancers notice before this peer, out of the cluster, can place
// no stream any more. The process ends as by a signal.
func (a *agent) leave(ctx context.Context) error {
	const most = 15 * time.Second // the command waits for half a minute
	undo := a.admin.Drain()
	pause(ctx, min(a.noticeTime(), most))
	err := a.member.Leave(ctx)
	if err != nil {
		undo()
	}
	return err
}

// handOver has another peer lead, so that nobody has to miss this one first.
func (a *agent) handOver(ctx context.Context) {
	if a.member == nil || !a.member.Status().Established || len(a.member.Servers()) < 2 {
		return
	}
	const usual = time.Second // of which raft takes half for the election
	ctx, cancel := context.WithTimeout(ctx, usual*time.Duration(a.config.raftMultiplier))
	defer cancel()
	if err := a.member.TransferLeadership(ctx, ""); err != nil {
		a.log.InfoContext(ctx, "leadership not handed over", "err", err)
		return
	}
	a.log.InfoContext(ctx, "leadership handed over")
}

// register registers the origins that are known without a heartbeat. Where peers
// have to agree that waits for a leader, and happens beside the rest.
func (a *agent) register(ctx context.Context, serving *errgroup.Group, known func() error) error {
	if a.company == nil {
		return known()
	}
	serving.Go(func() error {
		const pause = 500 * time.Millisecond
		for {
			err := known()
			if errors.Is(err, lb.ErrClosed) {
				return nil // another process of this peer does it
			}
			if !errors.Is(err, lb.ErrUndecided) {
				return err
			}
			select {
			case <-ctx.Done():
				return nil
			case <-time.After(pause):
			}
		}
	})
	return nil
}

func (c *config) clusterCertificates() clusterport.CertificateFiles {
	return clusterport.CertificateFiles{CA: c.tlsCA, Cert: c.tlsCert, Key: c.tlsKey}
}

// vitals are what this peer says of itself to the others.
func (a *agent) vitals() clusterpeer.Vitals {
	streams := 0
	for _, o := range a.balancer.Origins() {
		streams += o.Streams
	}
	sessions := 0
	if a.router != nil {
		sessions, _ = a.router.Counts()
	}
	return clusterpeer.Vitals{Streams: streams, Sessions: sessions, Insecure: len(a.insecurities()) > 0}
}

// members are all peers, or this one alone.
func (a *agent) members() []admin.Member {
	if a.fleet != nil {
		return a.fleet.members()
	}
	if a.member == nil {
		v := a.vitals()
		return []admin.Member{{
			Name: a.node, Addr: a.address, State: "alive", Role: "leader", Version: a.version,
			Leader: true, Streams: v.Streams, Sessions: v.Sessions, Insecure: v.Insecure,
		}}
	}
	return a.member.members()
}

// states are those of the peers as this one knows them.
func (a *agent) states() map[string]string {
	if a.member != nil {
		return statesOf(a.member.Known())
	}
	states := make(map[string]string)
	if a.fleet != nil {
		for _, p := range a.fleet.Peers() {
			states[p.Name] = "alive"
		}
	}
	return states
}

// statesOf returns the states of peers by their names. One that has left may have been
// followed by another of its name.
func statesOf(peers []gossip.Member) map[string]string {
	states := make(map[string]string)
	for _, known := range peers {
		if _, taken := states[known.Name]; !taken || known.State != gossip.Left {
			states[known.Name] = known.State.String()
		}
	}
	return states
}

// leader is the name of the peer that leads; empty for none.
func (a *agent) leader() string {
	switch {
	case a.member != nil:
		return a.member.NameOf(a.member.Status().Leader)
	case a.fleet != nil:
		for _, p := range a.fleet.Peers() {
			if p.Leads {
				return p.Name
			}
		}
		return ""
	default:
		return a.node
	}
}

func (m *member) members() []admin.Member {
	leader := m.Status().Leader
	servers := m.Servers()
	var members []admin.Member
	for _, known := range m.Members(context.Background()) {
		view := admin.Member{
			Name: known.Name, Addr: known.ClusterAddr, State: known.State.String(), Version: known.Version, System: known.SystemAddr,
			Gossip: known.Gossip.String(), Streams: known.Streams, Sessions: known.Sessions, Insecure: known.Insecure,
		}
		i := slices.IndexFunc(servers, func(s cluster.Server) bool { return s.ID == known.ID })
		switch {
		case known.ID == leader:
			view.Role, view.Leader = "leader", true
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

// steered is a cluster as the system API steers it.
type steered struct {
	*member

	leave func(context.Context) error
}

var (
	_ admin.Cluster = steered{}
	_ admin.Shared  = steered{}
)

// wordsOf puts an error of the cluster into the words of a balancer.
func wordsOf(err error) error {
	switch {
	case errors.Is(err, cluster.ErrUnknownMember), errors.Is(err, gossip.ErrUnknownMember), errors.Is(err, keyring.ErrUnknownKey):
		return fmt.Errorf("%w: %w", lb.ErrNotFound, err)
	case errors.Is(err, cluster.ErrNoLeader), errors.Is(err, cluster.ErrUnknownOutcome), errors.Is(err, cluster.ErrFenced),
		errors.Is(err, cluster.ErrNotLeader), errors.Is(err, cluster.ErrClosed),
		errors.Is(err, context.DeadlineExceeded), errors.Is(err, errStopped):
		return fmt.Errorf("%w: %w", lb.ErrUndecided, err)
	case errors.Is(err, cluster.ErrNotFresh), errors.Is(err, keyring.ErrPrimaryKey), errors.Is(err, keyring.ErrNoKeys),
		errors.Is(err, clusterpeer.ErrItself), errors.Is(err, clusterpeer.ErrNoMember), errors.Is(err, clusterpeer.ErrLeaving),
		errors.As(err, new(*quorum.NeededError)):
		return fmt.Errorf("%w: %w", lb.ErrConflict, err)
	default:
		return err
	}
}

func (s steered) Join(ctx context.Context, addrs ...string) error {
	return wordsOf(s.member.Join(ctx, addrs...))
}

func (s steered) Leave(ctx context.Context) error { return wordsOf(s.leave(ctx)) }

func (s steered) ForceLeave(ctx context.Context, name string) error {
	return wordsOf(s.member.ForceLeave(ctx, name))
}

func (s steered) Servers() []admin.RaftServer {
	leader := s.Status().Leader
	var views []admin.RaftServer
	for _, server := range s.Node.Servers() {
		views = append(views, admin.RaftServer{
			Name: s.NameOf(server.ID), ID: server.ID, Addr: server.Addr, Voter: server.Voter, Leader: server.ID == leader,
		})
	}
	return views
}

func (s steered) RemoveServer(ctx context.Context, name string) error {
	return wordsOf(s.Remove(ctx, name))
}

func (s steered) TransferLeadership(ctx context.Context, name string) error {
	return wordsOf(s.member.TransferLeadership(ctx, name))
}

// SaveSnapshot waits first for what was agreed before, where there is a leader.
func (s steered) SaveSnapshot(ctx context.Context, w io.Writer) error {
	if s.Decisive() == nil {
		if err := s.Barrier(ctx); err != nil {
			return err
		}
	}
	_, err := s.Node.SaveSnapshot(w)
	return err
}

func (s steered) RestoreSnapshot(ctx context.Context, r io.Reader) error {
	return wordsOf(s.Node.RestoreSnapshot(ctx, r))
}

// Learn implements admin.Shared.
func (s steered) Learn(ctx context.Context, r io.Reader) (admin.Learnt, error) {
	return learnFrom(ctx, s.Node, r)
}

func (s steered) Keys(ctx context.Context) ([]admin.KeyStatus, error) {
	rings, err := s.member.Keys(ctx)
	if err != nil && len(rings) == 0 {
		return nil, wordsOf(err)
	}
	byKey := make(map[keyring.Fingerprint]*admin.KeyStatus)
	for _, ring := range rings {
		for i, name := range ring {
			if byKey[name] == nil {
				byKey[name] = &admin.KeyStatus{Fingerprint: string(name), Total: len(rings)}
			}
			byKey[name].Peers++
			if i == 0 {
				byKey[name].Primary++
			}
		}
	}
	keys := make([]admin.KeyStatus, 0, len(byKey))
	for _, status := range byKey {
		keys = append(keys, *status)
	}
	slices.SortFunc(keys, func(a, b admin.KeyStatus) int { return b.Primary - a.Primary })
	return keys, nil
}

func (s steered) InstallKey(ctx context.Context, key string) error {
	return wordsOf(s.member.InstallKey(ctx, key))
}

func (s steered) UseKey(ctx context.Context, fingerprint string) error {
	return wordsOf(s.member.UseKey(ctx, keyring.Fingerprint(fingerprint)))
}

func (s steered) RemoveKey(ctx context.Context, fingerprint string) error {
	return wordsOf(s.member.RemoveKey(ctx, keyring.Fingerprint(fingerprint)))
}

func (s steered) Barrier(ctx context.Context) error { return wordsOf(s.Node.Barrier(ctx)) }

func (s steered) Freshness() admin.Freshness {
	status := s.Status()
	f := admin.Freshness{Applied: status.Applied, Stale: status.Leader == "" || status.Fenced || status.Halted != nil}
	if !status.LastContact.IsZero() {
		f.LastContact = time.Since(status.LastContact)
	}
	return f
}

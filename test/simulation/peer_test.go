package simulation

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"srsx/cluster/node"
	"srsx/fsm"
	"srsx/lb"
	peergroup "srsx/lb/group"
	"srsx/lb/replicated"
	"srsx/proxy/ratelimit"
	"srsx/proxy/session/routing"
	"srsx/proxy/session/sessions"
)

// disk is what a peer keeps over restarts.
type disk struct {
	logs      *raft.InmemCommitTrackingStore
	snapshots *raft.InmemSnapshotStore
}

// newDisk returns the disk of a newly bootstrapped member.
func newDisk() disk {
	d := disk{raft.NewInmemCommitTrackingStore(), raft.NewInmemSnapshotStore()}
	_ = d.logs.StoreLog(&raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration})
	_ = d.logs.SetUint64([]byte(termKey), 1)
	return d
}

// transport carries nothing. The simulated consensus only asks whether the node would let a message pass.
type transport struct{ node.Transport }

func (transport) AppendEntries(_ raft.ServerID, _ raft.ServerAddress, _ *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	resp.Success = true
	return nil
}

func (transport) RequestPreVote(raft.ServerID, raft.ServerAddress, *raft.RequestPreVoteRequest, *raft.RequestPreVoteResponse) error {
	return nil
}

// peer is one peer, whether it runs or not.
type peer struct {
	world *world
	id    string
	disk  disk
	epoch uint64

	mu  sync.Mutex
	now *run // nil while it does not run; guarded by mu
}

// run is one run of a peer's process, wired as cmd does it.
type run struct {
	peer     *peer
	holder   fsm.Holder
	host     *host
	node     *node.Node
	balancer *replicated.Balancer
	router   *routing.Router
	stop     context.CancelFunc
	running  sync.WaitGroup
	fed      sync.Map // the streams of the feeders at this peer
}

// Short timeouts let a simulated minute exercise all of them.
const (
	leaseTTL  = 3 * time.Second
	originTTL = 4 * time.Second
	// placeTimeout is not a multiple of the router's one-second attempts, since simultaneous timers
	// fire in random order.
	placeTimeout = 4700 * time.Millisecond
)

func (p *peer) run() *run {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.now
}

func (p *peer) start() {
	w := p.world
	p.epoch++
	r := &run{peer: p, holder: fsm.Holder{Peer: p.id, Epoch: p.epoch}, host: w.net.start(p.id)}
	g := peergroup.New(p.id, p.id)
	r.balancer = replicated.New(replicated.Config{
		Holder: r.holder, TTL: originTTL, LeaseTTL: leaseTTL, Policy: policy(), Group: g,
		Probe: func(ctx context.Context, o lb.Origin) error { return w.origins.probe(ctx, p.id, o) },
	})
	ordered, err := w.group.openNode(r.host, p.disk, g, r.balancer, &observer{checker: w.checker, peer: p.id, Balancer: r.balancer})
	if err != nil {
		w.checker.violated("%s does not start: %v", p.id, err)
		return
	}
	r.node = ordered.Node
	r.router = routing.New(&audited{r.balancer, w.checker, r}, routing.Config{
		Dial: w.origins.dialFrom(p.id), PlaceTimeout: placeTimeout, PublishedElsewhere: p.publishedElsewhere,
		Limits: ratelimit.Limits{PlacementRatePerClient: -1, SessionRatePerClient: -1},
	})
	ctx, stop := context.WithCancel(context.Background())
	r.stop = stop
	r.running.Go(func() { r.balancer.Run(ctx, ordered) })
	r.running.Go(func() { _ = r.router.Run(ctx) })
	r.running.Go(func() { r.balancer.Measure(ctx, r.meters()) })
	p.mu.Lock()
	defer p.mu.Unlock()
	p.now = r
}

// openNode starts the real node of a peer on the simulated consensus, and connects the peer's calls to it.
func (g *group) openNode(h *host, d disk, calls *peergroup.Group, b *replicated.Balancer, o node.Observer) (orderedNode, error) {
	opened, err := node.Open(context.Background(), node.Config{
		ID: h.id, Logs: d.logs, Stable: d.logs, Snapshots: d.snapshots, Transport: transport{}, RPC: h,
		Start: func(c *raft.Config, m raft.FSM, l raft.LogStore, s raft.StableStore, sn raft.SnapshotStore, t raft.Transport) (node.Consensus, error) {
			return g.join(h, c, m, l, s, sn, t)
		},
		Alive:    func(id string) bool { return g.net.host(id) != nil },
		Observer: o, Answer: calls.AnswerAsLeader, Poll: calls.AnswerAsVoter,
		OnLeadership: func(l node.Leadership) { b.SetLeader(l.Established) },
	})
	if err != nil {
		return orderedNode{}, err
	}

	ordered := orderedNode{opened, g.random, h.id}
	live := func() (others []peergroup.Member) {
		for _, id := range g.ids {
			if id != h.id && g.net.seemsAlive(h.id, id) {
				others = append(others, peergroup.Member{ID: id, Name: id})
			}
		}

		return others
	}
	known := func() (all []peergroup.Member) {
		for _, id := range g.ids {
			m := peergroup.Member{ID: id, Name: id, State: peergroup.Alive, Addr: addressOf(id)}
			if !g.net.seemsAlive(h.id, id) {
				m.State = peergroup.Failed
			}
			all = append(all, m)
		}

		return all
	}

	askPeer := func(ctx context.Context, id string, q []byte) ([]byte, error) { return h.Call(ctx, id, kindPeers, q) }
	h.Handle(kindPeers, func(ctx context.Context, _ string, q []byte) ([]byte, error) { return calls.AnswerWithin(ctx, q) })
	calls.Connect(peergroup.Backend{
		AskPeer: askPeer, AskLeader: ordered.Ask, AskVoters: ordered.Majority, Live: live, Known: known, Holders: b.Holders, Barrier: opened.Barrier,
	})

	return ordered, nil
}

// publishedElsewhere asks the peers that this one reaches.
func (p *peer) publishedElsewhere(_ context.Context, s lb.Stream) (found sessions.Publishers) {
	for _, other := range p.world.peers {
		r := other.run()
		switch {
		case other == p, r == nil:
		case !p.world.net.reaches(p.id, other.id):
			found.Incomplete = true
		case sessions.PublishersAmong(r.router.OfStream(s)).Any():
			found.Add(time.Now())
		}
	}
	return found
}

const killDuration = time.Second

// kill simulates kill -9. It always takes killDuration, so that the time needed for cleanup does
// not affect replays.
func (p *peer) kill() {
	over := time.After(killDuration)
	p.mu.Lock()
	r := p.now
	p.now = nil
	p.mu.Unlock()
	if r == nil {
		return
	}
	r.host.kill()
	r.router.CloseAll(errKilled)
	r.stop()
	_ = r.balancer.Close()
	if err := r.node.Close(); err != nil {
		p.world.checker.violated("%s does not stop: %v", p.id, err)
	}
	r.running.Wait()
	<-over
}

// orderedNode orders a peer's simultaneous requests by the seed.
type orderedNode struct {
	*node.Node
	random seededRand
	id     string
}

const maxJitter = 2 * time.Microsecond

func (s orderedNode) Propose(ctx context.Context, commands ...fsm.Command) ([]fsm.Result, error) {
	s.wait(string(fsm.AppendBatch(nil, time.Time{}, commands)))
	return s.Node.Propose(ctx, commands...)
}

func (s orderedNode) Ask(ctx context.Context, question []byte) ([]byte, error) {
	s.wait(string(question))
	return s.Node.Ask(ctx, question)
}

func (s orderedNode) wait(what string) {
	time.Sleep(between(s.random.forEvent(s.id, what), 1, maxJitter))
}

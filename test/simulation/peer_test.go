package simulation

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"srsx/cluster"
	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/replicated"
	"srsx/proxy/ratelimit"
	"srsx/proxy/routing"
)

// disk is what a peer keeps over restarts.
type disk struct {
	logs      *raft.InmemCommitTrackingStore
	snapshots *raft.InmemSnapshotStore
}

// newDisk is that of a member of a cluster that was just founded.
func newDisk() disk {
	d := disk{raft.NewInmemCommitTrackingStore(), raft.NewInmemSnapshotStore()}
	_ = d.logs.StoreLog(&raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration})
	_ = d.logs.SetUint64([]byte(termKey), 1)
	return d
}

// transport is nothing but what a node asks of it that has no raft.
type transport struct{ cluster.Transport }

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
	node     *cluster.Node
	balancer *replicated.Balancer
	router   *routing.Router
	stop     context.CancelFunc
	running  sync.WaitGroup
}

// The times of a run are short, so that a minute has room for all of them.
const (
	leaseTTL  = 3 * time.Second
	originTTL = 4 * time.Second
	// placeTimeout never ends with one of the router's attempts, which take a
	// second: which of two timers is first is left to chance.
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
	r.balancer = replicated.New(replicated.Config{
		Holder: r.holder, TTL: originTTL, LeaseTTL: leaseTTL,
		Probe: func(ctx context.Context, o lb.Origin) error { return w.origins.answer(ctx, p.id, o.Incarnation) },
	})
	node, err := cluster.Open(context.Background(), cluster.Config{
		ID: p.id, Logs: p.disk.logs, Stable: p.disk.logs, Snapshots: p.disk.snapshots, Transport: transport{}, RPC: r.host,
		Start: func(c *raft.Config, m raft.FSM, l raft.LogStore, s raft.StableStore, sn raft.SnapshotStore, _ raft.Transport) (cluster.Consensus, error) {
			return w.group.join(r.host, c, m, l, s, sn)
		},
		Observer: &witness{judge: w.judge, peer: p.id, Balancer: r.balancer},
		Answer:   r.balancer.Answer, Witness: r.balancer.Witness,
		OnLeadership: func(l cluster.Leadership) { r.balancer.Lead(l.Established) },
	})
	if err != nil {
		w.judge.violated("%s does not start: %v", p.id, err)
		return
	}
	r.node = node
	r.router = routing.New(&audited{r.balancer, w.judge, r}, routing.Config{
		Dial: w.origins.dialFrom(p.id), PlaceTimeout: placeTimeout,
		Limits: ratelimit.Limits{PlacementRatePerClient: -1, SessionRatePerClient: -1},
	})
	ctx, stop := context.WithCancel(context.Background())
	r.stop = stop
	r.running.Go(func() { r.balancer.Run(ctx, steady{node, w.dice, p.id}) })
	r.running.Go(func() { _ = r.router.Run(ctx) })
	p.mu.Lock()
	defer p.mu.Unlock()
	p.now = r
}

// funeral is how long kill takes.
const funeral = time.Second

// kill ends a peer as kill -9 does. What is left of it talks to nobody, and may
// take longer to end in one replay than in another: so kill waits as long each time.
func (p *peer) kill() {
	over := time.After(funeral)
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
		p.world.judge.violated("%s does not stop: %v", p.id, err)
	}
	r.running.Wait()
	<-over
}

// steady puts what the goroutines of one peer ask at the same moment into an
// order that the seed decides.
type steady struct {
	*cluster.Node
	dice dice
	id   string
}

const moment = 2 * time.Microsecond

func (s steady) Propose(ctx context.Context, commands ...fsm.Command) ([]fsm.Result, error) {
	s.wait(string(fsm.AppendBatch(nil, fsm.BatchVersion, time.Time{}, commands)))
	return s.Node.Propose(ctx, commands...)
}

func (s steady) Ask(ctx context.Context, question []byte) ([]byte, error) {
	s.wait(string(question))
	return s.Node.Ask(ctx, question)
}

func (s steady) wait(what string) { time.Sleep(between(s.dice.throw(s.id, what), 1, moment)) }

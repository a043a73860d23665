package simulation

import (
	"context"
	"sync/atomic"
	"time"

	"srsx/fsm"
	"srsx/lb"
	peergroup "srsx/lb/group"
	"srsx/lb/replicated"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/streamkey"
	"srsx/proxy/origin/health"
	"srsx/proxy/origin/srs"
	"srsx/proxy/ratelimit"
	"srsx/proxy/session/routing"
	"srsx/proxy/session/sessions"
)

// sitePeer is a peer of a [site], whether it runs or not.
type sitePeer struct {
	site *site
	id   string
	disk disk
	now  atomic.Pointer[run] // nil while it does not run

	epoch uint64
}

func (p *sitePeer) run() *run { return p.now.Load() }

func (p *sitePeer) start() {
	s := p.site
	p.epoch++
	r := &run{holder: fsm.Holder{Peer: p.id, Epoch: p.epoch}, host: s.net.start(p.id)}

	placing := fsm.Policy{SlowStart: 30 * time.Second}
	if s.isStated {
		placing.Limits.Default.Connections = float64(s.limit)
	}

	line := line{s, r.host}
	checker := health.Checker{Dial: line.dial, ServerID: line.serverID}
	calls := peergroup.New(p.id, p.id)
	config := replicated.Config{Holder: r.holder, Policy: placing, Group: calls, Probe: checker.Check}
	if s.servesAlone {
		config.ServeAlone = func() bool { return true }
	}
	r.balancer = replicated.New(config)

	ordered, err := s.group.openNode(r.host, p.disk, calls, r.balancer, tracer{r.balancer, s})
	if err != nil {
		panic(err)
	}

	r.node = ordered.Node
	r.router = routing.New(r.balancer, routing.Config{
		Dial: line.dial, CheckInterval: time.Second, PublisherGrace: 5 * time.Second, PublishedElsewhere: p.publishedElsewhere,
		BeforeDial: srs.NewNamer(line, line).BeforeDial, Group: calls, ServesAlone: s.servesAlone, IsUnfed: line.isUnfed,
		Access: access.New(access.Config{}, access.Peers{StreamKeys: streamkey.In(r.balancer.Store())}),
		Limits: ratelimit.Limits{PlacementRatePerClient: -1, SessionRatePerClient: -1},
	})

	ctx, stop := context.WithCancel(context.Background())
	meters := lb.Meters{Ejected: r.router.Ejected, Usage: sessions.NewUsageMeter(r.router.Table).Read}
	r.stop = stop
	r.running.Go(func() { r.balancer.Run(ctx, ordered) })
	r.running.Go(func() { _ = r.router.Run(ctx) })
	r.running.Go(func() { r.balancer.Measure(ctx, meters) })

	p.now.Store(r)
	time.Sleep(between(s.random.forEvent(p.id), 1, 300*time.Millisecond)) // so that the peers' timers differ
}

func (p *sitePeer) publishedElsewhere(_ context.Context, stream lb.Stream) (found sessions.Publishers) {
	for _, other := range p.site.peers {
		r := other.run()
		if other == p || !p.site.net.seemsAlive(p.id, other.id) { // only live members are asked
			continue
		}

		if r == nil || !p.site.net.reaches(p.id, other.id) {
			found.Incomplete = true
			continue
		}

		if there := sessions.PublishersAmong(r.router.OfStream(stream)); there.Any() {
			found.Add(there.Oldest)
		}
	}

	return found
}

// terminate is SIGTERM: the peer ends its sessions while it is still a member.
func (p *sitePeer) terminate() {
	r := p.now.Swap(nil)
	r.router.CloseAll(proxy.ErrShutdown)
	time.Sleep(200 * time.Millisecond)

	r.exit()
}

// kill is kill -9.
func (p *sitePeer) kill() { p.now.Swap(nil).exit() }

func (r *run) exit() {
	r.host.kill()
	r.router.CloseAll(errKilled)
	r.stop()

	_ = r.balancer.Close()
	_ = r.node.Close()
	r.running.Wait()
}

// tracer writes what the leader applies to the trace.
type tracer struct {
	*replicated.Balancer

	site *site
}

func (t tracer) Applied(s *fsm.State, at time.Time, results []fsm.Result) {
	t.Balancer.Applied(s, at, results)

	for _, result := range results {
		for _, c := range result.Changes {
			if c.Kind != fsm.Held && t.Leads() {
				t.site.logf("log: %s %s %s -> %s: %s", kinds[c.Kind], c.Stream.Name, c.From, c.Origin, c.Reason)
			}
		}
	}
}

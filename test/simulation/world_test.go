package simulation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"srsx/fsm"
	"srsx/lb"
)

// world is one simulation: peers, origins, clients, an operator and faults.
type world struct {
	random    seededRand
	net       *network
	group     *group
	checker   *checker
	origins   *origins
	peers     []*peer
	originIDs []string
	began     time.Time

	mu        sync.Mutex // guards what follows
	healthyAt time.Time  // end of recovery; zero during faults
	trace     []string
}

func newWorld(seed uint64) *world {
	w := &world{random: seededRand(seed), began: time.Now()}
	r := w.random.forActor("world")
	w.net, w.checker = newNetwork(w.random), newChecker(w)
	w.group = &group{net: w.net, random: w.random, members: make(map[string]*member)}
	for i := range 3 + 2*r.IntN(2) {
		p := &peer{world: w, id: string(rune('a' + i)), disk: newDisk()}
		w.peers = append(w.peers, p)
		w.group.ids = append(w.group.ids, p.id)
	}
	w.origins = &origins{world: w, runs: make(map[string]*origin)}
	for i := range 2 + r.IntN(2) {
		id := string(rune('x' + i))
		w.originIDs = append(w.originIDs, id)
		w.origins.start(id)
	}
	return w
}

func (w *world) logf(format string, args ...any) {
	line := fmt.Sprintf("%11.6f  ", time.Since(w.began).Seconds()) + fmt.Sprintf(format, args...)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.trace = append(w.trace, line)
}

// anyPeer returns a random peer, or nil if it is not running.
func (w *world) anyPeer(r *rand.Rand) *run { return w.peers[r.IntN(len(w.peers))].run() }

// healthy reports whether the cluster has had time to recover from the last fault.
func (w *world) healthy() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !w.healthyAt.IsZero() && time.Now().After(w.healthyAt)
}

// The phases of a run.
const (
	faultPhase    = 35 * time.Second
	recoveryPhase = 13 * time.Second // unreclaimed placements expire within 10 s
	healthyPhase  = 12 * time.Second
)

func (w *world) play() {
	for _, p := range w.peers {
		p.start()
	}
	life, end := context.WithCancel(context.Background())
	defer end()
	var actors, background sync.WaitGroup
	background.Go(func() { w.group.runElections(life) })
	for _, id := range w.originIDs {
		background.Go(func() { w.origins.beat(life, id) })
	}
	acting, stopActors := context.WithCancel(life)
	r := w.random.forActor("audience")
	for i := range 4 + r.IntN(10) {
		c := &client{world: w, name: fmt.Sprint("client ", i), publishes: i%3 == 0}
		actors.Go(func() { c.run(acting) })
	}
	for i := range feeders {
		actors.Go(func() { (&feeder{w, streamNamed(streams + i)}).run(acting) })
	}
	actors.Go(func() { w.readLoop(acting) })
	actors.Go(func() { w.operate(acting) })

	w.injectFaults(faultPhase)
	w.logf("faults end")
	actors.Go(func() { w.checker.watchReach(acting) })
	w.mu.Lock()
	w.healthyAt = time.Now().Add(recoveryPhase)
	w.mu.Unlock()
	time.Sleep(recoveryPhase + healthyPhase)
	w.checker.checkHeld()
	w.checker.checkOrigins()
	stopActors()
	actors.Wait()
	w.checker.checkEmpty()
	w.checker.checkSame()
	end()
	background.Wait()
	for _, p := range w.peers {
		p.kill()
	}
}

// readLoop issues consistent reads at random peers until ctx ends.
func (w *world) readLoop(ctx context.Context) {
	r := w.random.forActor("reader")
	for pause(ctx, between(r, 0, 500*time.Millisecond)) {
		if at := w.anyPeer(r); at != nil {
			w.checker.read(ctx, at)
		}
	}
}

// injectFaults injects random faults and repairs everything at the end.
func (w *world) injectFaults(during time.Duration) {
	r := w.random.forActor("nemesis")
	for end := time.Now().Add(during); time.Now().Before(end); {
		time.Sleep(between(r, 0, 3*time.Second))
		w.injectFault(r)
	}
	w.net.heal()
	for _, p := range w.peers {
		if p.run() == nil {
			p.start()
		}
	}
	for _, id := range w.originIDs {
		if o := w.origins.of(id); o.life.Err() != nil || o.wedged.Load() {
			w.origins.start(id)
		}
	}
}

func (w *world) injectFault(r *rand.Rand) {
	p := w.peers[r.IntN(len(w.peers))]
	id := w.originIDs[r.IntN(len(w.originIDs))]
	switch n := r.IntN(27); {
	case n < 4:
		ways := 1 + r.IntN(3)
		some := w.group.ids[:1+r.IntN(len(w.peers)-1)]
		w.logf("cut off %v, ways %d", some, ways)
		w.net.partition(w.group.ids, some, ways)
	case n < 7:
		w.logf("heal the network")
		w.net.heal()
	case n < 9:
		loss := r.IntN(30)
		slow := between(r, usualDelay, 300*time.Millisecond)
		w.logf("lose %d %%, up to %s late", loss, slow)
		w.net.degrade(loss, slow)
	case n < 12:
		w.logf("kill %s", p.id)
		p.kill()
	case n < 15:
		if p.run() == nil {
			w.logf("start %s", p.id)
			p.start()
		}
	case n < 17:
		w.logf("force an election")
		w.group.depose()
	case n < 18:
		w.logf("origin %s dies", id)
		w.origins.of(id).die()
	case n < 19:
		w.logf("the host of origin %s vanishes", id)
		w.origins.of(id).vanished.Store(true)
		w.origins.of(id).die()
	case n < 20:
		w.logf("origin %s starts with a new id", id)
		w.origins.recreate(id)
	case n < 21:
		w.logf("cut %s off from origin %s", p.id, id)
		w.net.partition([]string{id}, []string{p.id}, 3)
	case n < 22:
		w.logf("the port of origin %s falls silent", id)
		o := w.origins.of(id)
		o.wedged.Store(true)
		if at := p.run(); at != nil {
			at.balancer.Suspect(o.ID, lb.SilentPortError{Port: lb.RTMP})
		}
	case n < 25:
		w.logf("cut off the rack of %s and origin %s", p.id, id)
		w.cutOffRack(p.id, id)
		time.Sleep(between(r, 0, 20*time.Second))
	default:
		w.logf("origin %s starts", id)
		w.origins.start(id)
	}
}

// states calls f with the state of each peer.
func (w *world) states(f func(p *peer, r *run, s *fsm.State)) {
	for _, p := range w.peers {
		r := p.run()
		r.node.View(func(s *fsm.State) { f(p, r, s) })
	}
}

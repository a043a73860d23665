// Package local is the balancer of a single peer: the state machine in memory,
// behind a mutex. The peer decides for itself and follows itself.
package local

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/decide"
	"srsx/lb/liveness"
	"srsx/lb/replica"
	"srsx/lb/ticks"
)

// Config of a [Balancer]. Zero values mean the defaults, for limits none.
type Config struct {
	Peer   string // name of this peer, as the holder of placements
	Policy fsm.Policy
	Limits decide.Limits
	TTL    time.Duration   // silence after which an origin is probed; default 30 s
	Probe  liveness.Prober // default: liveness.Probe
	// Former is what the process before this knew, by its SaveState; default: nothing.
	// What its sessions held is released, unless they are inherited.
	Former *fsm.State
}

// Balancer implements lb.Balancer in memory.
type Balancer struct {
	replica.Front

	replica *replica.Replica
	self    fsm.Holder
	decider *decide.Decider
	stop    context.CancelFunc
	running sync.WaitGroup
	started time.Time

	mu     sync.Mutex // guards what follows
	state  *fsm.State
	pace   fsm.Pace
	closed bool
}

var _ lb.Balancer = (*Balancer)(nil)

// New returns a running balancer. Close stops it.
func New(config Config) *Balancer {
	ctx, stop := context.WithCancel(context.Background())
	b := &Balancer{
		replica: replica.New(),
		self:    fsm.Holder{Peer: config.Peer, Epoch: 1},
		stop:    stop,
		started: time.Now(),
		state:   fsm.NewState(),
	}
	b.Front = replica.NewFront(b.replica, b.status, b.operate)
	b.decider = decide.New(config.Policy, config.Limits, b, liveness.Config{TTL: config.TTL, Probe: config.Probe})
	if config.Former != nil {
		b.succeed(config.Former)
	}
	b.running.Go(func() { b.decider.Run(ctx) })
	b.running.Go(func() { b.expire(ctx) })
	return b
}

// succeed starts from a former state. Nobody follows yet.
func (b *Balancer) succeed(former *fsm.State) {
	b.state = former
	for _, stream := range former.HeldBy(b.self) {
		p, _ := former.Placement(stream)
		former.Apply(former.Index()+1, b.now(),
			fsm.Unpublish{Stream: stream, Generation: p.Generation},
			fsm.Release{Stream: stream, Generation: p.Generation, Holder: b.self})
	}
	b.replica.Reset(former)
	b.decider.Reset(former)
}

// SaveState writes what the balancer knows, for [Config]. Close it before.
func (b *Balancer) SaveState(w io.Writer) error {
	b.mu.Lock()
	snapshot := b.state.Snapshot()
	b.mu.Unlock()
	_, err := snapshot.WriteTo(w)
	return err
}

// SetPolicy replaces the policy for placements from now on.
func (b *Balancer) SetPolicy(p fsm.Policy) {
	b.decider.SetPolicy(p)
	b.replica.Wake()
}

// Close stops the balancer.
func (b *Balancer) Close() error {
	b.mu.Lock()
	b.closed = true
	b.mu.Unlock()
	b.replica.Close()
	b.stop()
	b.running.Wait()
	return nil
}

// Decisive returns nil: one peer is its own majority.
func (b *Balancer) Decisive() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return lb.ErrClosed
	}
	return nil
}

// apply runs a command. b.mu is held.
func (b *Balancer) apply(c fsm.Command) fsm.Result {
	results := b.state.Apply(b.state.Index()+1, b.now(), c)
	b.decider.Follow(b.state, results...)
	b.replica.Follow(b.state, results...)
	return results[0]
}

// now returns the time for the next command. b.mu is held.
func (b *Balancer) now() time.Time {
	return b.pace.Now(b.state.Now(), time.Now(), time.Since(b.started))
}

// operate applies a command for somebody who waits for its outcome.
func (b *Balancer) operate(_ context.Context, c fsm.Command) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return lb.ErrClosed
	}
	return lb.ErrorOf(b.apply(c).Err)
}

// Acquire implements lb.Balancer.
func (b *Balancer) Acquire(ctx context.Context, w lb.Want) (lb.Lease, error) {
	for {
		changed := b.replica.Changed() // before the attempt: what it missed wakes it
		lease, err := b.tryAcquire(w)
		if err == nil || !errors.Is(err, lb.ErrNoOrigin) {
			return lease, err
		}
		select {
		case <-ctx.Done():
			return lb.Lease{}, err
		case <-changed:
		}
	}
}

func (b *Balancer) tryAcquire(w lb.Want) (lb.Lease, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return lb.Lease{}, lb.ErrClosed
	}
	place, err := b.decider.Place(b.state, w, b.self)
	if err != nil {
		return lb.Lease{}, lb.ErrorOf(err)
	}
	result := b.apply(place)
	b.decider.Settled(place)
	if result.Err != nil {
		return lb.Lease{}, lb.ErrorOf(result.Err)
	}
	b.replica.Hold(&result.Placement, w.Publish)
	o, _ := b.state.Origin(result.Placement.Origin)
	return lb.Lease{Placement: result.Placement, Origin: o, Created: result.Created, Publish: w.Publish}, nil
}

// Release implements lb.Balancer.
func (b *Balancer) Release(l lb.Lease) {
	b.letGo(l, func(generation uint64) fsm.Command {
		return fsm.Release{Stream: l.Placement.Stream, Generation: generation, Holder: b.self}
	})
}

// Inherit implements lb.Balancer. A placement that is gone is made again.
func (b *Balancer) Inherit(l lb.Lease) {
	b.mu.Lock()
	defer b.mu.Unlock()
	p := l.Placement
	result := b.apply(fsm.Place{Stream: p.Stream, Origin: p.Origin, Incarnation: p.Incarnation, Holder: b.self, Publish: l.Publish})
	switch {
	case result.Err != nil: // its origin is gone: the session will end by itself
	case result.Placement.Origin != p.Origin:
		b.apply(fsm.Release{Stream: p.Stream, Generation: result.Placement.Generation, Holder: b.self})
	default:
		b.replica.Hold(&p, l.Publish)
		b.replica.Adopt(&result.Placement)
	}
}

// Abandon implements lb.Balancer.
func (b *Balancer) Abandon(_ context.Context, l lb.Lease) error {
	b.letGo(l, func(generation uint64) fsm.Command {
		return fsm.Undo{Stream: l.Placement.Stream, Generation: generation, Holder: b.self}
	})
	return nil
}

// letGo ends one session, and by a command what it alone held.
func (b *Balancer) letGo(l lb.Lease, end func(generation uint64) fsm.Command) {
	b.mu.Lock()
	defer b.mu.Unlock()
	generation, last, lastPublisher := b.replica.LetGo(l)
	if lastPublisher {
		b.apply(fsm.Unpublish{Stream: l.Placement.Stream, Generation: generation})
	}
	if last {
		b.apply(end(generation))
	}
}

// Explain implements lb.Balancer.
func (b *Balancer) Explain(_ context.Context, w lb.Want) (lb.Explanation, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return lb.Explanation{}, lb.ErrClosed
	}
	return b.decider.Explain(b.state, w), nil
}

// PlanDrain implements lb.Balancer.
func (b *Balancer) PlanDrain(_ context.Context, id lb.OriginID, most int) ([]lb.Shift, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return nil, lb.ErrClosed
	}
	if _, known := b.state.Origin(id); !known {
		return nil, lb.ErrNotFound
	}
	return b.decider.PlanDrain(b.state, id, most), nil
}

// expire ends what time ends: placements without holders and drains.
func (b *Balancer) expire(ctx context.Context) {
	const (
		tick  = 250 * time.Millisecond
		batch = 1000 // commands for which the others wait
	)
	pace := ticks.Every(tick)
	defer pace.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-pace.C:
			b.mu.Lock()
			for _, c := range b.state.Due(now, b.now(), batch) {
				b.apply(c)
			}
			b.mu.Unlock()
		}
	}
}

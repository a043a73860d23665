package replicated

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/jobs"
)

// With Config.ServeAlone, a peer that has lost the log works alone; see ADR 0065. It then judges the origins itself
// (aloneorigins.go), keeps the placements of its own encoders with their sessions (aloneview.go), and stays within
// its share of each limit (aloneshare.go). The methods in this file replace those of the balancer's parts.

var errEncoderElsewhere = fmt.Errorf("%w: %w, and the stream's encoder is not connected to it", lb.ErrUndecided, lb.ErrAlone)

// aloneJob starts and ends the work alone. running gets the goroutines that outlive one pass.
func (b *Balancer) aloneJob(node Node, running *sync.WaitGroup) jobs.Job {
	lastContact := time.Now()

	review := func(ctx context.Context) {
		cause := node.Decisive()
		if cause == nil {
			lastContact = time.Now()
		}

		own := b.alone.Load()
		switch {
		case own == nil:
			if time.Since(lastContact) >= aloneAfter && b.config.ServeAlone() {
				b.beginAlone(ctx, running, cause)
			}
		case !b.config.ServeAlone():
			b.endAlone(ctx, own)
		case cause == nil && b.rejoin(ctx, own) == nil:
			b.endAlone(ctx, own)
		default:
			own.members.Store(new(b.group.Members()))
		}
	}

	return jobs.Job{Name: "balancer.serve-alone", Every: aloneInterval, Do: jobs.Func(review)}
}

func (b *Balancer) beginAlone(ctx context.Context, running *sync.WaitGroup, cause error) {
	b.logAlone(ctx, slog.LevelWarn, "this peer works alone: it serves its own encoders and their viewers", "event", "alone", "why", cause)

	b.alone.Store(b.startOwnOrigins(ctx, running))
	b.wakeWaiters()
}

// rejoin catches up with the log, and tells the leader of the origins that run. The leader may have taken them for dead.
// Without a short wait for its verdict, their streams would move for no reason.
func (b *Balancer) rejoin(ctx context.Context, own *ownOrigins) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	err := b.group.Barrier(ctx)
	if err != nil {
		return err
	}

	inUse := b.addedStreams()
	for _, o := range own.judge.Origins() {
		if o.State == lb.Down || inUse[o.ID] == 0 {
			continue
		}

		if !o.LastSeen.IsZero() {
			_ = b.registry.Register(ctx, lb.Registration{Origin: o.Origin}) // the next heartbeat retries
		}

		b.awaitUp(ctx, o.ID)
	}

	return nil
}

func (b *Balancer) awaitUp(ctx context.Context, id lb.OriginID) {
	for {
		changed := b.changed()
		o, _ := b.snapshot.Load().Origin(id)
		if o.State != lb.Down || !b.log.wait(ctx, changed) {
			return
		}
	}
}

func (b *Balancer) endAlone(ctx context.Context, own *ownOrigins) {
	b.alone.Store(nil)
	_ = own.judge.Close()

	b.reconciler.queue.markAll()
	b.wakeWaiters()
	b.logAlone(ctx, slog.LevelInfo, "this peer no longer works alone", "event", "alone-ended")
}

func (b *Balancer) logAlone(ctx context.Context, level slog.Level, text string, attrs ...any) {
	if b.config.Log != nil {
		b.config.Log.Log(ctx, level, text, attrs...) //nolint:sloglint // the callers pass constants
	}
}

// Decisive implements lb.Balancer.
func (b *Balancer) Decisive() error {
	node, err := b.log.running()
	if err != nil || b.alone.Load() == nil {
		return b.log.Decisive()
	}

	cause := node.Decisive()
	if cause == nil {
		cause = errors.New("it is catching up with the others")
	}

	return fmt.Errorf("%w: %w: %w", lb.ErrUndecided, lb.ErrAlone, cause)
}

// Register implements lb.Balancer.
func (b *Balancer) Register(ctx context.Context, r lb.Registration) error {
	own := b.alone.Load()
	if own == nil {
		return b.registry.Register(ctx, r)
	}

	err := own.judge.Register(ctx, r)
	isStillDue := err == nil && r.Origin.Static // no heartbeat would bring it to the log
	if isStillDue || errors.Is(err, lb.ErrClosed) {
		return b.registry.Register(ctx, r)
	}

	return err
}

// Suspect implements lb.Balancer.
func (b *Balancer) Suspect(id lb.OriginID, reason error) { b.judge().reporter.Suspect(id, reason) }

// Origin implements lb.Balancer.
func (b *Balancer) Origin(id lb.OriginID) (lb.OriginStatus, bool) {
	return b.judge().registry.Origin(id)
}

// Origins implements lb.Balancer.
func (b *Balancer) Origins() []lb.OriginStatus {
	own := b.alone.Load()
	if own == nil {
		return b.registry.Origins()
	}

	all := own.judge.Origins()
	added := b.addedStreams()
	for i, o := range all {
		if o.State != lb.Down {
			all[i].Streams = own.logged[o.ID] + added[o.ID]
		}
	}

	return all
}

// judge returns the balancer whose verdicts on origins count now.
func (b *Balancer) judge() *Balancer {
	if own := b.alone.Load(); own != nil {
		return own.judge
	}

	return b
}

// acquireAlone places the stream of an encoder. A viewer places none: any origin may have a stream of that name,
// under a lock that this peer has missed.
func (b *broker) acquireAlone(own *ownOrigins, w lb.Want, l *lb.Lease) error {
	if !w.Publish {
		return errEncoderElsewhere
	}

	b.seating.mu.Lock() // so that no other client takes the same room
	defer b.seating.mu.Unlock()

	if err := b.acquirePlaced(w, l); !errors.Is(err, errNotPlaced) {
		return err
	}

	o, err := b.chooseAlone(own, w)
	if err != nil {
		return translate(err)
	}

	if before := b.replica.placeAlone(w, o, l); before.publishers > 0 && !before.isOwn {
		b.reconciler.queue.put(w.Stream, before.generation)
	}

	return nil
}

// chooseAlone applies the policy to this peer's share of the origins. The caller holds seating.mu.
func (b *broker) chooseAlone(own *ownOrigins, w lb.Want) (chosen lb.Origin, err error) {
	err = b.checkPlacementLimits(w.Stream)
	if err != nil {
		return chosen, err
	}

	added := b.replica.addedStreams()
	loads := make(map[lb.OriginID]fsm.Load)
	for o := range own.judge.snapshot.Load().EachOrigin() {
		load := fsm.Load{Pending: own.logged[o.ID] + added[o.ID]}
		if o.MaxStreams > 0 && added[o.ID] >= own.streamShare(o) {
			load.Pending = int(o.MaxStreams)
		}

		if b.seating.taken[o.ID]+added[o.ID] >= b.seating.shareLocked(own, o) {
			load.Seats = fsm.Unlimited - load.Pending
		}

		loads[o.ID] = load
	}

	query := fsm.Query{Stream: w.Stream, Protocol: w.Protocol, Avoid: w.Avoid, Now: time.Now(), Load: func(id lb.OriginID) fsm.Load { return loads[id] }}
	own.View(func(s *fsm.State) {
		var best fsm.Candidate
		best, err = b.policy.Load().Choose(s, query)
		chosen, _ = s.Origin(best.Origin)
	})

	return chosen, err
}

// checkPlacementLimits applies [lb.Limits] to the placements that this peer knows.
func (b *broker) checkPlacementLimits(stream lb.Stream) (err error) {
	state := b.replica.snapshot.Load()
	if _, isLogged := state.Placement(stream); isLogged {
		return nil
	}

	isLogged := func(p lb.Placement) bool {
		_, found := state.Placement(p.Stream)
		return found
	}

	limits := newDecider(b.policy.Load, b.limits.Load)
	for _, p := range slices.DeleteFunc(b.replica.ownPlacements(), isLogged) {
		limits.pendingStreams.put(p.Stream, p.Stream.VHost)
	}

	(*b.log.node.Load()).View(func(s *fsm.State) { err = limits.admitStreamLocked(s, stream) })

	return err
}

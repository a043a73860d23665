package replicated

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/liveness"
	"srsx/lb/suspect"
)

// SuspectStreams implements lb.Balancer.
func (b *Balancer) SuspectStreams() []lb.SuspectStream { return b.suspects.Suspects() }

// checkConfinement refuses to move a suspect to an origin that it has not crashed. The error wraps [lb.ErrConflict].
func (b *Balancer) checkConfinement(stream lb.Stream, to lb.OriginID) error {
	node, err := b.runningNode()
	if err != nil {
		return err
	}

	var barred []lb.OriginID
	node.View(func(s *fsm.State) { barred = b.suspects.Confinement(s, stream) })
	if slices.Contains(barred, to) {
		return fmt.Errorf("%w: the stream is suspected of crashing origins; to release it: srsx placement forget %s", lb.ErrConflict, stream.Short())
	}

	return nil
}

// releaseUnplaced places a suspect and forgets it at once, because peers see only commands that change
// the state.
func (b *Balancer) releaseUnplaced(ctx context.Context, stream lb.Stream) error {
	node, err := b.runningNode()
	if err != nil {
		return err
	}

	var to fsm.Candidate
	node.View(func(s *fsm.State) { to, err = fsm.Policy{}.Choose(s, fsm.Query{Stream: stream}) })
	if err != nil {
		return translate(err)
	}

	place := fsm.Place{Stream: stream, Origin: to.Origin, Incarnation: to.Incarnation, Holder: b.config.Holder}
	results, err := node.Propose(ctx, place, fsm.Forget{Stream: stream})
	if err != nil {
		return undecided(err)
	}

	return translate(results[0].Err)
}

// noteCrashes passes an entry to the register of suspects, and announces new ones.
func (b *Balancer) noteCrashes(before *fsm.Snapshot, s *fsm.State, results []fsm.Result) {
	news := b.suspects.Observe(before, s, results)

	for _, found := range news.Suspects {
		b.mu.Lock()
		b.journal.addEvent(lb.Event{At: s.Now(), Kind: lb.StreamSuspected, Stream: found.Stream, Reason: found.Reason()})
		b.mu.Unlock()
	}

	l := b.leader.Load()
	if l == nil {
		return
	}

	for _, id := range news.Arrivals {
		o, _ := s.Origin(id)
		l.probeAtArrival(b.config.Probe, o)
	}
}

// arrivalProbes tell whether an origin still ran when streams failed over to it. When a rack is lost,
// streams try its origins one after the other, but have crashed none. The zero value is ready to use.
type arrivalProbes struct {
	mu     sync.Mutex // guards latest, with its values
	latest map[lb.OriginID]*arrivalProbe
}

type arrivalProbe struct {
	started  time.Time
	answered bool
}

// probeAtArrival probes in the background, and only for the first of a crowd: that one may crash the origin.
func (l *leader) probeAtArrival(probe liveness.Prober, o lb.Origin) {
	a := &l.arrivals
	a.mu.Lock()
	defer a.mu.Unlock()

	maps.DeleteFunc(a.latest, func(_ lb.OriginID, p *arrivalProbe) bool { return time.Since(p.started) > suspect.VerdictTime })
	if a.latest[o.ID] != nil {
		return
	}

	if a.latest == nil {
		a.latest = make(map[lb.OriginID]*arrivalProbe)
	}

	p := &arrivalProbe{started: time.Now()}
	a.latest[o.ID] = p

	go func() {
		err := probe.Check(l.ctx, o)

		a.mu.Lock()
		defer a.mu.Unlock()
		p.answered = err == nil || errors.Is(err, lb.ErrNothingToProbe)
	}()
}

// wasGone reports whether an origin has not answered since streams have just arrived.
func (a *arrivalProbes) wasGone(id lb.OriginID) bool {
	a.mu.Lock()
	defer a.mu.Unlock()

	p := a.latest[id]

	return p != nil && !p.answered && time.Since(p.started) <= suspect.VerdictTime
}

// chooseApart is the policy's choice among the origins with the fewest streams that may crash them.
func (d *decider) chooseApart(s *fsm.State, q fsm.Query) (fsm.Candidate, error) {
	threats := d.suspects.Threats(q.Stream)
	if len(threats) == 0 {
		return d.policy().Choose(s, q)
	}

	for _, limit := range slices.Compact(slices.Sorted(maps.Values(threats))) {
		apart := q
		apart.Avoid = slices.Clone(q.Avoid)
		for id, count := range threats {
			if count >= limit {
				apart.Avoid = append(apart.Avoid, id)
			}
		}

		chosen, err := d.policy().Choose(s, apart)
		if err == nil && chosen.Drawback&fsm.Full == 0 {
			return chosen, nil
		}
	}

	return d.policy().Choose(s, q)
}

package replicated

import (
	"context"
	"errors"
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
func (op *operator) SuspectStreams() []lb.SuspectStream { return op.suspects.Suspects() }

// releaseUnplaced places a suspect and forgets it at once, because peers see only commands that change
// the state.
func (op *operator) releaseUnplaced(ctx context.Context, stream lb.Stream) error {
	node, err := op.log.running()
	if err != nil {
		return err
	}

	var to fsm.Candidate
	node.View(func(s *fsm.State) { to, err = fsm.Policy{}.Choose(s, fsm.Query{Stream: stream}) })
	if err != nil {
		return translate(err)
	}

	place := fsm.Place{Stream: stream, Origin: to.Origin, Incarnation: to.Incarnation, Holder: op.self}

	return op.log.propose(ctx, place, fsm.Forget{Stream: stream})
}

// arrivalProbes tell whether an origin still ran when streams failed over to it. When a rack is lost,
// streams try its origins one after the other, but have crashed none. The zero value is ready to use.
type arrivalProbes struct {
	mu     sync.Mutex // guards latest, with its values
	latest map[lb.OriginID]*arrivalProbe
}

type arrivalProbe struct {
	of       lb.Incarnation
	started  time.Time
	answered bool
}

// start probes in the background, and only for the first of a crowd: that one may crash the origin.
func (a *arrivalProbes) start(ctx context.Context, probe liveness.Prober, o lb.Origin) {
	a.mu.Lock()
	defer a.mu.Unlock()

	maps.DeleteFunc(a.latest, func(_ lb.OriginID, p *arrivalProbe) bool { return time.Since(p.started) > suspect.VerdictTime })
	if p := a.latest[o.ID]; p != nil && p.of == o.Incarnation {
		return
	}

	if a.latest == nil {
		a.latest = make(map[lb.OriginID]*arrivalProbe)
	}

	p := &arrivalProbe{of: o.Incarnation, started: time.Now()}
	a.latest[o.ID] = p

	go func() {
		err := probe.Check(ctx, o)

		a.mu.Lock()
		defer a.mu.Unlock()
		p.answered = err == nil || errors.Is(err, lb.ErrNothingToProbe)
	}()
}

// wasGone reports whether an origin has not answered since streams have just arrived.
func (a *arrivalProbes) wasGone(id lb.OriginID, run lb.Incarnation) bool {
	a.mu.Lock()
	defer a.mu.Unlock()

	p := a.latest[id]

	return p != nil && p.of == run && !p.answered && time.Since(p.started) <= suspect.VerdictTime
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

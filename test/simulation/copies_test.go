package simulation

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/test/kit/lbtest"
)

// feeder is a movable publisher with a stream of its own. It uses the balancer without the router.
type feeder struct {
	world  *world
	stream lb.Stream
}

// The feeders' streams follow those of the clients. The first one has two copies.
const feeders = 2

func policy() fsm.Policy {
	return fsm.Policy{Rules: []fsm.Rule{{Match: "*/*/" + streamNamed(streams).Name, Copies: 2}}, RebalanceInterval: 10 * time.Second}
}

func (f *feeder) run(ctx context.Context) {
	r := f.world.random.forActor(f.stream.Name)
	for pause(ctx, between(r, 0, 3*time.Second)) {
		at := f.world.anyPeer(r)
		if at == nil {
			continue
		}
		waiting, cancel := context.WithTimeout(ctx, placeTimeout)
		l, err := at.balancer.Acquire(waiting, lb.Want{Stream: f.stream, Publish: true, Movable: true})
		cancel()
		if err == nil {
			at.fed.Store(f.stream, true)
			f.publish(ctx, r, at, l)
			at.fed.Delete(f.stream)
			at.balancer.Release(l)
		}
	}
}

// settleTime is how long a healthy cluster may leave a stream on the wrong origins.
const settleTime = 5 * time.Second

// publish feeds the origins of a placement until it or the peer ends.
func (f *feeder) publish(ctx context.Context, r *rand.Rand, at *run, l lb.Lease) {
	settled := time.Now()
	last := ""
	for pause(ctx, between(r, 0, time.Second)) && at.host.alive() {
		p, o, _ := at.balancer.Lookup(f.stream)
		if p.Generation != l.Placement.Generation || o.State == lb.Down {
			return
		}
		lbtest.Feed(at.balancer, l)
		if now := lbtest.OriginsOf(at.balancer, f.stream); now != last || !f.world.healthy() || f.isPaused() || !canImprove(p, at.balancer.Origins()) {
			settled = time.Now()
			last = now
		} else if time.Since(settled) > settleTime {
			f.world.checker.violated("%s stays on %s, though another origin is up", f.stream, now)
			return
		}
	}
}

// isPaused reports whether so many origins have failed under the stream that it gets no further one for now.
// It asks the leader, which decides. A peer that has caught up by a snapshot lacks the earlier failures.
func (f *feeder) isPaused() bool {
	pauses := func(s lb.SuspectStream) bool { return s.Stream == f.stream && s.ReleasedIn > 0 }

	return slices.ContainsFunc(f.world.peers, func(p *peer) bool {
		at := p.run()
		return at != nil && at.balancer.Leads() && slices.ContainsFunc(at.balancer.SuspectStreams(), pauses)
	})
}

// canImprove reports whether a placement needs an origin, and one is free.
func canImprove(p lb.Placement, all []lb.OriginStatus) bool {
	staying := 0
	free := false
	for _, o := range all {
		if p.StateOn(o.ID) == lb.Live && !o.Evacuating {
			staying++
		}
		free = free || (p.StateOn(o.ID) != lb.Live && o.State == lb.Up)
	}
	return free && staying < policy().Copies(p.Stream)
}

// checkCopies verifies the origins of all placements. The caller holds ck.mu.
func (ck *checker) checkCopies(s *fsm.State) {
	for p := range s.Placements() {
		if len(p.Copies) == 0 {
			continue
		}
		seen := make(map[lb.OriginID]bool)
		states := make(map[lb.CopyState]int)
		for _, c := range append([]lb.Copy{{Origin: p.Origin, State: lb.Live}}, p.Copies...) {
			if o, known := s.Origin(c.Origin); !known || o.State == lb.Down {
				ck.violatedLocked("%s has copies and the dead origin %s", p.Stream, c.Origin)
			}
			seen[c.Origin] = true
			states[c.State]++
		}
		if len(seen) != 1+len(p.Copies) || states[lb.Joining] > 1 || (states[lb.Live] > 1 && policy().Copies(p.Stream) == 1) {
			ck.violatedLocked("%s has too many origins: %+v", p.Stream, p)
		}
	}
}

package replicated

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"srsx/fsm"
	"srsx/lb"
)

const (
	// moveInterval is the time between the mover's passes while a stream needs something.
	moveInterval = 250 * time.Millisecond
	// contestTime is how long a publisher may be a second one that the origin is about to refuse.
	contestTime = 2 * time.Second
)

// checkMove queues the streams that may need a copy or a move after an applied change.
func (b *Balancer) checkMove(change fsm.Change) {
	switch change.Kind {
	case fsm.OriginDrains, fsm.OriginCameUp:
		b.mover.markAll()
	case fsm.Promoted, fsm.CopyJoining, fsm.CopyLive, fsm.CopyDropped:
		b.mover.mark(change.Stream)
	case fsm.Held:
		if change.Reason == fsm.ReasonFound {
			b.mover.mark(change.Stream)
		}
	case fsm.Published: // perhaps a placement that this peer has reclaimed
		if b.policy.Load().Copies(change.Stream) > 1 {
			b.mover.mark(change.Stream)
		}
	default:
	}
}

// movePass is what one pass over the queue has found to do.
type movePass struct {
	origins  []lb.Origin
	request  moveRequest
	commands []fsm.Command // those that need no choice of an origin
}

// hasSpare reports whether an origin is up that does not have the stream.
func (pass *movePass) hasSpare(p *lb.Placement) bool {
	return slices.ContainsFunc(pass.origins, func(o lb.Origin) bool { return o.State == lb.Up && p.StateOn(o.ID) == lb.Absent })
}

// moveLoop is the mover. It gets this peer's publishers their copies and moves. Only this peer knows
// whether they are movable, so the log need not record that.
func (b *Balancer) moveLoop(ctx context.Context, node Node) {
	for wait(ctx, b, b.mover.wake) {
		queued, all := b.mover.take()
		streams := slices.Collect(maps.Keys(queued))
		if all {
			streams = b.streamsInUse()
		}
		slices.SortFunc(streams, lb.Stream.Compare)
		pass := movePass{origins: b.snapshot.Load().Origins(), request: moveRequest{Peer: b.config.Holder.Peer}}
		for _, s := range streams {
			if settled := b.planMove(&pass, s); !settled {
				b.mover.mark(s) // so a failure below is retried
			}
		}
		if len(pass.commands) > 0 {
			_ = b.proposeCorrections(ctx, node, pass.commands)
		}
		if len(pass.request.Needs)+len(pass.request.Fixed) > 0 && b.CanMove() == nil {
			requestFromLeader(ctx, node, pass.request)
		}
		wait(ctx, b, time.After(moveInterval))
	}
}

// requestFromLeader returns once this peer has applied the result, or after a failure.
func requestFromLeader(ctx context.Context, node Node, r moveRequest) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if len(r.Needs) > maxBatch { // take turns, because the first ones may have no origin to go to
		chunks := slices.Collect(slices.Chunk(r.Needs, maxBatch))
		r.Needs = chunks[rand.IntN(len(chunks))]
	}
	var index uint64
	if call(ctx, node, requestMoves, r, &index) == nil {
		_ = node.Await(ctx, index)
	}
}

// planMove adds the next step of a stream to the pass. It returns true if there is nothing to do
// until the stream is queued again.
func (b *Balancer) planMove(pass *movePass, s lb.Stream) (settled bool) {
	p, placed, local := b.adoptPlacement(s)
	if !placed || local.generation != p.Generation {
		return true
	}
	live := liveOrigins(&p)
	wanted := b.policy.Load().Copies(s)
	from := b.firstEvacuating(live)
	fixed := local.fixed > 0 && from.HasDeadline()
	if fixed {
		pass.request.Fixed = append(pass.request.Fixed, p.Generation)
	}
	need := moveNeed{Want: lb.Want{Stream: s, Protocol: local.protocol, Movable: local.feeders > 0}, Generation: p.Generation, Replaces: from.ID}
	if local.backoff != nil {
		need.Avoid = local.backoff.avoid
	}
	evacuates := from.ID != ""
	needsOrigin := !evacuates || len(live) == 1
	contested := !slices.Equal(p.Holders, []lb.Holder{b.config.Holder}) && time.Since(local.since) < contestTime
	switch {
	case local.publishers == 0:
		return !fixed
	case contested && !need.Movable, contested && p.Found():
	case p.Found(): // the origin has accepted our publisher, so the found stream has ended
		pass.commands = append(pass.commands, fsm.Release{Stream: s, Generation: p.Generation, Holder: fsm.FoundHolder})
	case !need.Movable && len(p.Copies) > 0:
		pass.commands = append(pass.commands, b.withoutFeeder(&p))
	case !evacuates && len(live) == wanted, !evacuates && !need.Movable:
		return true
	case isJoining(&p), local.backoff != nil && time.Now().Before(local.backoff.until):
	case !evacuates && len(live) > wanted:
		pass.commands = append(pass.commands, fsm.AddCopy{Stream: s, Generation: p.Generation, To: p.Origin, Replaces: live[len(live)-1]})
	case needsOrigin && !pass.hasSpare(&p):
		return !fixed // until an origin comes up
	default:
		need.Live = len(live)
		pass.request.Needs = append(pass.request.Needs, need)
	}
	return false
}

// firstEvacuating returns the zero origin if none of the origins is evacuating.
func (b *Balancer) firstEvacuating(ids []lb.OriginID) lb.Origin {
	for _, id := range ids {
		if o, _ := b.snapshot.Load().Origin(id); o.Evacuating {
			return o
		}
	}
	return lb.Origin{}
}

// withoutFeeder returns a command that removes a copy which the publisher cannot feed. An
// operator's move then ends the sessions, so that their clients reconnect.
func (b *Balancer) withoutFeeder(p *lb.Placement) fsm.Command {
	c := p.Copies[0]
	if to, _ := b.snapshot.Load().Origin(c.Origin); c.Replaces == p.Origin {
		return fsm.Move{Stream: p.Stream, To: to.ID, Incarnation: to.Incarnation}
	}
	return fsm.DropCopy{Stream: p.Stream, Generation: p.Generation, Origin: c.Origin, Failure: "the publisher cannot feed a copy"}
}

func isJoining(p *lb.Placement) bool {
	return slices.ContainsFunc(p.Copies, func(c lb.Copy) bool { return c.State == lb.Joining })
}

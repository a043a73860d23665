package replicated

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/jobs"
)

// mover gets this peer's publishers their copies and moves. Only this peer knows whether they are movable,
// so the log need not record that.
type mover struct {
	*core

	queue *workQueue[lb.Stream, struct{}]
	feeds *workQueue[feed, fsm.Command] // the latest report of each feed, until it is in the log
}

func newMover(c *core) *mover {
	return &mover{
		core:  c,
		queue: newWorkQueue[lb.Stream, struct{}](), feeds: newWorkQueue[feed, fsm.Command](),
	}
}

// reviewMoves queues all streams of this peer.
func (m *mover) reviewMoves() { m.queue.markAll() }

// noteSession queues the stream of a new session, if it may need a copy or a move.
func (m *mover) noteSession(l *lb.Lease) {
	p := &l.Placement
	publisherHasWork := l.Publish && (len(p.Copies) > 0 || p.Found() || m.policy.Load().Copies(p.Stream) > 1)
	if l.Origin.Evacuating || publisherHasWork {
		m.queue.mark(p.Stream)
	}
}

// observe queues the streams that may need a copy or a move after an applied change.
func (m *mover) observe(change fsm.Change) {
	switch change.Kind {
	case fsm.OriginDrains, fsm.OriginCameUp:
		m.queue.markAll()
	case fsm.Promoted, fsm.CopyJoining, fsm.CopyLive, fsm.CopyDropped:
		m.queue.mark(change.Stream)
	case fsm.Held:
		if change.Reason == fsm.ReasonFound {
			m.queue.mark(change.Stream)
		}
	case fsm.Published: // perhaps a placement that this peer has reclaimed
		if m.policy.Load().Copies(change.Stream) > 1 {
			m.queue.mark(change.Stream)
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

func (m *mover) moveJob(node Node) jobs.Job {
	return jobs.Job{
		Name: "balancer.move", Wake: m.queue.wake, Pause: moveInterval,
		Do: func(ctx context.Context) error { return m.moveQueued(ctx, node) },
	}
}

// moveQueued takes the next step for each queued stream.
func (m *mover) moveQueued(ctx context.Context, node Node) error {
	queued, all := m.queue.take()
	streams := slices.Collect(maps.Keys(queued))
	if all {
		streams = m.replica.streamsInUse()
	}
	slices.SortFunc(streams, lb.Stream.Compare)

	pass := movePass{origins: m.replica.snapshot.Load().Origins(), request: moveRequest{Peer: m.self.Peer}}
	for _, s := range streams {
		if settled := m.planMove(&pass, s); !settled {
			m.queue.mark(s) // so a failure below is retried
		}
	}

	_, err := proposeWithTimeout(ctx, node, pass.commands...)
	if len(pass.request.Needs)+len(pass.request.Fixed) > 0 {
		err = errors.Join(err, m.requestFromLeader(ctx, node, pass.request))
	}

	return err
}

// requestFromLeader returns once this peer has applied the result, or after a failure.
func (m *mover) requestFromLeader(ctx context.Context, node Node, r moveRequest) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	if len(r.Needs) > maxBatch { // take turns, because the first ones may have no origin to go to
		chunks := slices.Collect(slices.Chunk(r.Needs, maxBatch))
		r.Needs = chunks[rand.IntN(len(chunks))]
	}

	index, err := askLeader(ctx, m.log, callMoves, r)
	if err != nil {
		return err
	}

	return node.Await(ctx, index)
}

// planMove adds the next step of a stream to the pass. It returns true if there is nothing to do
// until the stream is queued again.
func (m *mover) planMove(pass *movePass, s lb.Stream) (settled bool) {
	p, placed, local := m.replica.adoptPlacement(s)
	if !placed || local.generation != p.Generation {
		return true
	}

	from := m.firstEvacuating(liveOrigins(&p))
	fixed := local.fixed > 0 && from.HasDeadline()
	if fixed {
		pass.request.Fixed = append(pass.request.Fixed, p.Generation)
	}

	if local.publishers == 0 {
		return !fixed
	}

	movable := local.feeders > 0
	contested := !slices.Equal(p.Holders, []lb.Holder{m.self}) && time.Since(local.since) < contestTime
	if contested && (!movable || p.Found()) {
		return false
	}

	if p.Found() { // the origin has accepted our publisher, so the found stream has ended
		pass.commands = append(pass.commands, fsm.Release{Stream: s, Generation: p.Generation, Holder: fsm.FoundHolder})
		return false
	}

	if !movable && len(p.Copies) > 0 {
		pass.commands = append(pass.commands, m.withoutFeeder(&p))
		return false
	}

	return m.planOrigins(pass, &p, &local, from.ID) && !fixed
}

// planOrigins is the part of planMove that replaces an evacuating origin, or else makes the number of copies
// match the policy.
func (m *mover) planOrigins(pass *movePass, p *lb.Placement, local *sessions, evacuating lb.OriginID) (settled bool) {
	live := liveOrigins(p)
	wanted := m.policy.Load().Copies(p.Stream)
	movable := local.feeders > 0
	stays := evacuating == ""
	if stays && (len(live) == wanted || !movable) {
		return true
	}

	backsOff := local.backoff != nil && time.Now().Before(local.backoff.until)
	if isJoining(p) || backsOff {
		return false
	}

	if stays && len(live) > wanted {
		pass.commands = append(pass.commands, fsm.AddCopy{Stream: p.Stream, Generation: p.Generation, To: p.Origin, Replaces: live[len(live)-1]})
		return false
	}

	needsOrigin := stays || len(live) == 1
	if needsOrigin && !pass.hasSpare(p) {
		return true // until an origin comes up
	}

	w := lb.Want{Stream: p.Stream, Protocol: local.protocol, Movable: movable}
	if local.backoff != nil {
		w.Avoid = local.backoff.avoid
	}

	pass.request.Needs = append(pass.request.Needs, moveNeed{Want: w, Generation: p.Generation, Live: len(live), Replaces: evacuating})

	return false
}

// firstEvacuating returns the zero origin if none of the origins is evacuating.
func (m *mover) firstEvacuating(ids []lb.OriginID) lb.Origin {
	for _, id := range ids {
		if o, _ := m.replica.snapshot.Load().Origin(id); o.Evacuating {
			return o
		}
	}

	return lb.Origin{}
}

// withoutFeeder returns a command that removes a copy which the publisher cannot feed. An
// operator's move then ends the sessions, so that their clients reconnect.
func (m *mover) withoutFeeder(p *lb.Placement) fsm.Command {
	c := p.Copies[0]
	if to, _ := m.replica.snapshot.Load().Origin(c.Origin); c.Replaces == p.Origin {
		return fsm.Move{Stream: p.Stream, To: to.ID, Incarnation: to.Incarnation}
	}

	return fsm.DropCopy{Stream: p.Stream, Generation: p.Generation, Origin: c.Origin, Failure: "the publisher cannot feed a copy"}
}

func isJoining(p *lb.Placement) bool {
	return slices.ContainsFunc(p.Copies, func(c lb.Copy) bool { return c.State == lb.Joining })
}

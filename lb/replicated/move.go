package replicated

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"srsx/fsm"
	"srsx/lb"
)

// Evacuate implements lb.Balancer.
func (op *operator) Evacuate(ctx context.Context, id lb.OriginID, deadline time.Time) error {
	until, err := op.log.drainUntil(ctx, id, deadline)
	if err != nil {
		return err
	}

	return op.log.proposeSetting(ctx, fsm.Evacuate{ID: id, Until: until})
}

// Move implements lb.Balancer. A lagging peer may base its command on outdated state. It
// catches up while the command is refused, and then retries.
func (op *operator) Move(ctx context.Context, s lb.Stream, to lb.OriginID) error {
	if p, _, _ := op.replica.Lookup(s); p.Found() && p.Origin != to {
		return translate(fsm.ErrFound)
	}

	for {
		command := op.moveCommand(s, to)
		err := op.log.propose(ctx, command)
		if _, joins := command.(fsm.AddCopy); joins && err == nil {
			return op.awaitMove(ctx, s, to)
		}
		if !errors.Is(err, lb.ErrConflict) || op.moveCommand(s, to) == command {
			return err
		}
	}
}

// moveCommand assumes that a publisher at another peer is movable. If it is not, that peer's mover
// completes the move with fsm.Move.
func (op *operator) moveCommand(s lb.Stream, to lb.OriginID) fsm.Command {
	target, _ := op.replica.snapshot.Load().Origin(to)
	p, from, _ := op.replica.Lookup(s)
	if i := slices.IndexFunc(p.Copies, func(c lb.Copy) bool { return c.Replaces == to }); i >= 0 && p.Origin == to {
		return fsm.DropCopy{Stream: s, Generation: p.Generation, Origin: p.Copies[i].Origin, Failure: "move canceled"}
	}

	local := op.replica.sessionsOn(s)
	if !local.belongTo(&p) { // a failover has left them behind
		local = sessions{}
	}

	unpublished := !p.Publishing && local.publishers == 0
	unmovable := local.publishers > 0 && local.feeders == 0
	if unpublished || unmovable || p.Origin == to || from.State == lb.Down {
		return fsm.Move{Stream: s, To: to, Incarnation: target.Incarnation}
	}

	return fsm.AddCopy{Stream: s, Generation: p.Generation, To: to, Incarnation: target.Incarnation, Replaces: p.Origin}
}

// awaitMove waits while an origin is joining, and returns an error if it was dropped.
func (op *operator) awaitMove(ctx context.Context, s lb.Stream, to lb.OriginID) error {
	for {
		changed := op.replica.changed()
		p, _, _ := op.replica.Lookup(s)
		if p.StateOn(to) == lb.Absent {
			break
		}

		if p.StateOn(to) != lb.Joining || !op.log.wait(ctx, changed) {
			return nil
		}
	}

	reason := "the placement has ended"
	for _, e := range op.replica.History(s) {
		if e.Kind == lb.CopyDropped && e.Origin == to {
			reason = e.Reason
		}
	}

	return fmt.Errorf("%w: move to %s: %s", lb.ErrConflict, to, reason)
}

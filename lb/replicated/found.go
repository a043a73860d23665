package replicated

import (
	"cmp"
	"context"
	"slices"

	"srsx/fsm"
	"srsx/lb"
)

// Adopt implements lb.Balancer. It skips streams beyond this peer's limits and returns ErrLimit.
func (op *operator) Adopt(ctx context.Context, id lb.OriginID, streams ...lb.Stream) (refused error) {
	node, err := op.log.running()
	if err != nil {
		return err
	}

	var commands []fsm.Command
	limits := newDecider(op.policy.Load, op.limits.Load)
	node.View(func(s *fsm.State) {
		o, known := s.Origin(id)
		if !known {
			refused = fsm.ErrUnknownOrigin
			return
		}

		for _, stream := range streams {
			if _, placed := s.Placement(stream); !placed {
				if full := limits.admitStreamLocked(s, stream); full != nil { // limits is not shared
					refused = full
					continue
				}
			}

			if op.replica.sessionsOn(stream).publishers == 0 {
				commands = append(commands, s.AdoptCommands(stream, o)...)
			}
		}
	})

	return cmp.Or(proposeAll(ctx, node, commands), translate(refused))
}

// Disown implements lb.Balancer. The placements expire as after any last session.
func (op *operator) Disown(ctx context.Context, id lb.OriginID, streams ...lb.Stream) error {
	node, err := op.log.running()
	if err != nil {
		return err
	}

	var commands []fsm.Command
	for _, s := range streams {
		if p, _, _ := op.replica.Lookup(s); p.Found() && p.Origin == id {
			commands = append(commands,
				fsm.Unpublish{Stream: s, Generation: p.Generation}, fsm.Release{Stream: s, Generation: p.Generation, Holder: fsm.FoundHolder})
		}
	}

	return proposeAll(ctx, node, commands)
}

// Pullers implements [lb.Sources].
func (m *meter) Pullers(s lb.Stream) (able, active []lb.OriginID) {
	meters := m.meters.Load()
	if meters == nil || meters.Sources == nil {
		return nil, nil
	}

	return meters.Sources.Pullers(s)
}

// pullers is [lb.Sources.Pullers] for a stream without a publisher.
func (d *decider) pullers(s *fsm.State, w lb.Want) (able, active []lb.OriginID) {
	if d.sources == nil || w.Publish {
		return nil, nil
	}

	p, _ := s.Placement(w.Stream)
	if p.Publishing && !p.Found() {
		return nil, nil
	}

	return d.sources.Pullers(w.Stream)
}

// idlePullers returns the origins that would start a second pull. The first may outlast its placement.
func (d *decider) idlePullers(s *fsm.State, w lb.Want) []lb.OriginID {
	able, active := d.pullers(s, w)
	if active == nil {
		return nil
	}

	return slices.DeleteFunc(able, func(id lb.OriginID) bool { return slices.Contains(active, id) })
}

// proposeAll ignores refused commands. The state has then changed, and the caller polls again.
func proposeAll(ctx context.Context, node Node, commands []fsm.Command) error {
	for chunk := range slices.Chunk(commands, reconcileBatch) {
		if _, err := node.Propose(ctx, chunk...); err != nil {
			return undecided(err)
		}
	}

	return nil
}

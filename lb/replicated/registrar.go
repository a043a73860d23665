package replicated

import (
	"context"
	"fmt"
	"slices"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/liveness"
)

// registrar writes new and changed origins to the log during a term.
type registrar struct {
	node    Node
	replica *replica
	decider *decider
	tracker *liveness.Tracker
	archive *archive
}

type registerReply struct {
	Err   codedError `json:"Refusal"`
	Index uint64     // log index that includes the registration
}

func (g *registrar) handleRegister(ctx context.Context, r lb.Registration) (reply registerReply) {
	if err := g.register(ctx, r); err != nil {
		reply.Err = codedError{Code: codeOf(err), Text: err.Error()}
	}

	reply.Index = appliedIndex(g.node)
	return reply
}

func (g *registrar) register(ctx context.Context, r lb.Registration) error {
	var old lb.Origin
	var known bool
	g.node.View(func(s *fsm.State) { old, known = s.Origin(r.Origin.ID) })
	if lb.IsEncrypted(old) && !lb.IsEncrypted(r.Origin) {
		return nil // ignored, because an error would stop a peer of an older release
	}

	restarted := known && old.Incarnation != r.Origin.Incarnation
	if restarted {
		if err := g.checkTakeover(ctx, old, r); err != nil {
			return err
		}
	}

	if !known || !sameRegistration(old, r.Origin) {
		if err := g.putOrigin(ctx, r.Origin); err != nil {
			return err
		}
	}

	if restarted {
		g.decider.retire(old)
	}

	g.decider.setLoad(r.Origin.ID, r.Load)
	if !r.Origin.Static {
		g.tracker.Beat(r.Origin.ID, time.Now())
	}

	return nil
}

// checkTakeover refuses a new incarnation while the old one is alive. It may wait for a probe.
func (g *registrar) checkTakeover(ctx context.Context, old lb.Origin, r lb.Registration) error {
	if old.State == lb.Down {
		return nil
	}

	if g.decider.isRetired(r.Origin) { // two origins with one id are alternating
		return fmt.Errorf("%w: %s was taken over by another run; give each origin its own", lb.ErrDuplicateOrigin, old.ID)
	}

	hasFreedPort := slices.ContainsFunc(r.Origin.Endpoints.RTMP, func(e string) bool { return slices.Contains(old.Endpoints.RTMP, e) })
	if r.Replace || hasFreedPort {
		return nil
	}

	if g.tracker.Check(ctx, old) == nil {
		return fmt.Errorf("%w: %s is in use by an origin that is alive", lb.ErrDuplicateOrigin, old.ID)
	}

	return nil
}

// putOrigin proposes an origin together with the settings that it had, so that no stream is placed
// there before its drain is back.
func (g *registrar) putOrigin(ctx context.Context, o lb.Origin) (err error) {
	g.node.View(func(s *fsm.State) { err = g.decider.admitOrigin(s, o.ID) })
	if err != nil {
		return err
	}

	commands := []fsm.Command{fsm.PutOrigin{Origin: o}}
	defer g.decider.finish(commands[0])

	var kept lb.Item
	before := g.replica.snapshot.Load()
	if _, known := before.Origin(o.ID); !known {
		var settings keptSettings
		settings, kept = formerSettings(before, g.archive.store.Tables(), &o)
		commands = append(commands, settings.commands(o.ID)...)
	}

	results, err := g.node.Propose(ctx, commands...)
	if err != nil {
		return undecided(err)
	}

	g.archive.dropKept(ctx, kept)
	if former := latestNeighbor(before, &o); former != nil {
		g.tracker.Suspect(former.ID, "another origin has registered its address")
	}

	return translate(results[0].Err)
}

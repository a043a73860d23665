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

type registerReply struct {
	Err   codedError `json:"Refusal"`
	Index uint64     // log index that includes the registration
}

// handleRegister writes a new or changed origin to the log.
func (l *leader) handleRegister(ctx context.Context, r lb.Registration) (reply registerReply) {
	if err := l.register(ctx, r); err != nil {
		reply.Err = codedError{Code: codeOf(err), Text: err.Error()}
	}

	reply.Index = appliedIndex(l.node)
	return reply
}

func (l *leader) register(ctx context.Context, r lb.Registration) error {
	r.Origin = r.Origin.Unpacked()

	var old lb.Origin
	var known bool
	l.node.View(func(s *fsm.State) { old, known = s.Origin(r.Origin.ID) })
	if lb.IsEncrypted(old) && !lb.IsEncrypted(r.Origin) {
		return nil // it stays encrypted until it is removed
	}

	restarted := known && old.Incarnation != r.Origin.Incarnation
	if restarted {
		if err := l.checkTakeover(ctx, old, r); err != nil {
			return err
		}
	}

	if !known || !sameRegistration(old, r.Origin) {
		if err := l.putOrigin(ctx, r.Origin); err != nil {
			return err
		}
	}

	l.decider.setLoad(r.Origin.ID, r.Load)
	if !r.Origin.Static {
		l.detector.tracker.Beat(r.Origin.ID, time.Now())
	}

	return nil
}

// checkTakeover refuses a new incarnation while the old one is alive. It may wait for a probe.
func (l *leader) checkTakeover(ctx context.Context, old lb.Origin, r lb.Registration) error {
	if old.State == lb.Down {
		return nil
	}

	if l.detector.tracker.Of(old.ID).Former == r.Origin.Incarnation { // two origins with one id are alternating
		return fmt.Errorf("%w: %s was taken over by another run; give each origin its own", lb.ErrDuplicateOrigin, old.ID)
	}

	hasFreedPort := slices.ContainsFunc(r.Origin.Endpoints.RTMP, func(e string) bool { return slices.Contains(old.Endpoints.RTMP, e) })
	if r.Replace || hasFreedPort {
		return nil
	}

	if l.detector.tracker.Check(ctx, old) == nil {
		return fmt.Errorf("%w: %s is in use by an origin that is alive", lb.ErrDuplicateOrigin, old.ID)
	}

	return nil
}

// putOrigin proposes an origin together with the settings that it had, so that no stream is placed
// there before its drain is back.
func (l *leader) putOrigin(ctx context.Context, o lb.Origin) (err error) {
	l.node.View(func(s *fsm.State) { err = l.decider.admitOrigin(s, o.ID) })
	if err != nil {
		return err
	}

	commands := []fsm.Command{fsm.PutOrigin{Origin: o}}
	defer l.decider.finish(commands[0])

	var kept lb.Item
	before := l.replica.snapshot.Load()
	if _, known := before.Origin(o.ID); !known {
		var settings keptSettings
		settings, kept = formerSettings(before, l.archive.store.Tables(), &o)
		commands = append(commands, settings.commands(o.ID)...)
	}

	results, err := l.node.Propose(ctx, commands...)
	if err != nil {
		return undecided(err)
	}

	l.archive.dropKept(ctx, kept)
	if former := latestNeighbor(before, &o); former != nil {
		l.detector.tracker.Suspect(former.ID, errors.New("another origin has registered its address"))
	}

	return translate(results[0].Err)
}

package replicated

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"srsx/fsm"
	"srsx/lb"
)

// registerTimeout is how long Register retries during an election. The origin itself
// retries only with its next heartbeat.
const registerTimeout = time.Second

type registerReply struct {
	Err   codedError `json:"Refusal"`
	Index uint64     // log index that includes the registration
}

// Register implements lb.Balancer. SRS blocks on the reply, so a heartbeat that
// changes nothing returns immediately. The leader gets it with the next report.
func (b *Balancer) Register(ctx context.Context, r lb.Registration) error {
	node, err := b.runningNode()
	if err != nil {
		return err
	}
	if r.Load != nil && math.IsInf(math.Abs(r.Load.CPUPercent)+math.Abs(r.Load.HostCPUPercent), 0) {
		r.Load = nil // JSON cannot encode it, so every report would fail
	}
	known, ok := b.snapshot.Load().Origin(r.Origin.ID)
	if ok && sameRegistration(known, r.Origin) && known.State != lb.Down && b.standalone == nil {
		b.heartbeats.record(r)
		return nil
	}
	for start := time.Now(); ; {
		err := b.registerAtLeader(ctx, node, r)
		if !errors.Is(err, lb.ErrUndecided) || time.Since(start) > registerTimeout || !wait(ctx, b, time.After(maxBackoff)) {
			return err
		}
	}
}

func (b *Balancer) registerAtLeader(ctx context.Context, node Node, r lb.Registration) error {
	var reply registerReply
	if err := call(ctx, node, requestRegister, r, &reply); err != nil {
		return err
	}
	if reply.Err.Code != 0 {
		return &reply.Err
	}
	if err := node.Await(ctx, reply.Index); err != nil {
		return undecided(err)
	}
	b.heartbeats.record(r)
	b.syncStandalone(ctx) // reclaims the streams of a restarted origin
	return nil
}

// sameRegistration compares the fields that a heartbeat can change.
func sameRegistration(known, sent lb.Origin) bool {
	sameWeight := known.WeightPinned || known.Weight == sent.Weight
	return known.Incarnation == sent.Incarnation && known.DeviceID == sent.DeviceID && known.IP == sent.IP &&
		known.MaxStreams == sent.MaxStreams && known.Static == sent.Static && slices.Equal(known.Labels, sent.Labels) &&
		sameWeight && slices.EqualFunc(known.Endpoints.Lists(), sent.Endpoints.Lists(), slices.Equal[[]string])
}

func (b *Balancer) handleRegister(ctx context.Context, l *leader, r lb.Registration) (reply registerReply) {
	if err := b.register(ctx, l, r); err != nil {
		reply.Err = codedError{Code: codeOf(err), Text: err.Error()}
	}
	reply.Index = l.index()
	return reply
}

func (b *Balancer) register(ctx context.Context, l *leader, r lb.Registration) error {
	var old lb.Origin
	var known bool
	l.node.View(func(s *fsm.State) { old, known = s.Origin(r.Origin.ID) })
	restarted := known && old.Incarnation != r.Origin.Incarnation
	if restarted {
		if err := l.checkTakeover(ctx, old, r); err != nil {
			return err
		}
	}
	if !known || !sameRegistration(old, r.Origin) {
		if err := b.putOrigin(ctx, l, r.Origin); err != nil {
			return err
		}
	}
	if restarted {
		l.decider.retire(old)
	}
	l.decider.setLoad(r.Origin.ID, r.Load)
	if !r.Origin.Static {
		l.tracker.Beat(r.Origin.ID, time.Now())
	}
	return nil
}

// checkTakeover refuses a new incarnation while the old one is alive. It may wait
// for a probe.
func (l *leader) checkTakeover(ctx context.Context, old lb.Origin, r lb.Registration) error {
	isOldEndpoint := func(e string) bool { return slices.Contains(old.Endpoints.RTMP, e) }
	switch {
	case old.State == lb.Down:
	case l.decider.isRetired(r.Origin): // two origins with one id are alternating
		return fmt.Errorf("%w: %s was taken over by another run; give each origin its own", lb.ErrDuplicateOrigin, old.ID)
	case r.Replace:
	case slices.ContainsFunc(r.Origin.Endpoints.RTMP, isOldEndpoint): // the old process has freed its port
	case l.tracker.Check(ctx, old) == nil:
		return fmt.Errorf("%w: %s is in use by an origin that is alive", lb.ErrDuplicateOrigin, old.ID)
	}
	return nil
}

// putOrigin proposes an origin together with the settings that it had, so that no stream is placed
// there before its drain is back.
func (b *Balancer) putOrigin(ctx context.Context, l *leader, o lb.Origin) (err error) {
	l.node.View(func(s *fsm.State) { err = l.decider.admitOrigin(s, o.ID) })
	if err != nil {
		return err
	}
	commands := []fsm.Command{fsm.PutOrigin{Origin: o}}
	defer l.decider.finish(commands[0])
	var kept lb.Item
	before := b.snapshot.Load()
	if _, known := before.Origin(o.ID); !known {
		var settings keptSettings
		settings, kept = formerSettings(before, b.Store().Tables(), &o)
		commands = append(commands, settings.commands(o.ID)...)
	}
	results, err := l.node.Propose(ctx, commands...)
	if err != nil {
		return undecided(err)
	}
	b.dropKept(ctx, kept)
	if former := latestNeighbor(before, &o); former != nil {
		l.tracker.Suspect(former.ID, "another origin has registered its address")
	}
	return translate(results[0].Err)
}

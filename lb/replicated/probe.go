package replicated

import (
	"context"
	"errors"
	"slices"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/liveness"
)

// syncTimeout is the part of a probe's time that it may wait for the leader's heartbeats.
const syncTimeout = 500 * time.Millisecond

// probe is the liveness.Prober of the leader and the voters. It adds to Config.Probe what the state
// knows: which port has failed before, and which other origin has the same address.
func (b *Balancer) probe(ctx context.Context, o lb.Origin) error {
	if port, silent := b.downForSilence(o); silent && b.hasSubstitute(o) {
		if err := b.config.Probe(ctx, lb.OnlyPort(o, port)); err != nil {
			return err
		}
	}
	err := b.config.Probe(ctx, o)
	if other, ok := errors.AsType[lb.OtherOriginError](err); ok {
		// A script may register a server under an id that the server itself does not know.
		_, registered := b.snapshot.Load().Origin(lb.OriginID(other.Server))
		if !registered && o.State != lb.Down && b.sendsHeartbeats(ctx, o.ID) {
			return nil
		}
	}
	if err != nil {
		return err
	}
	return b.checkNotReplaced(ctx, o)
}

// checkNotReplaced tells identities apart by heartbeats, for servers that do not tell theirs.
func (b *Balancer) checkNotReplaced(ctx context.Context, o lb.Origin) error {
	other := latestNeighbor(b.snapshot.Load(), &o)
	if other == nil {
		return nil
	}
	isSilent := o.State == lb.Down || !b.sendsHeartbeats(ctx, o.ID)
	if isSilent && b.sendsHeartbeats(ctx, other.ID) {
		return lb.OtherOriginError{Server: string(other.ID)}
	}
	return nil
}

// addressOf returns the first RTMP endpoint of a registered origin. Static origins have none here,
// because an operator has given them theirs.
func addressOf(o *lb.Origin) string {
	if o.Static || len(o.Endpoints.RTMP) == 0 {
		return ""
	}
	return o.Endpoints.RTMP[0]
}

func sharesAddress(a, b *lb.Origin) bool {
	return a.ID != b.ID && addressOf(a) != "" && addressOf(a) == addressOf(b)
}

// latestNeighbor returns the last origin that has come up at the address of o and is not down, or nil.
func latestNeighbor(state *fsm.Snapshot, o *lb.Origin) (latest *lb.Origin) {
	if addressOf(o) == "" {
		return nil
	}
	for other := range state.EachOrigin() {
		isNeighbor := other.State != lb.Down && sharesAddress(o, other)
		if isNeighbor && (latest == nil || !other.UpSince.Before(latest.UpSince)) {
			latest = other
		}
	}
	return latest
}

func (b *Balancer) sendsHeartbeats(ctx context.Context, id lb.OriginID) bool {
	isRecent := func() bool { return time.Since(b.heartbeats.of(id).at) <= b.config.TTL }
	if isRecent() {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	_ = b.SyncHeartbeats(ctx) // without a leader, no verdict follows
	return isRecent()
}

// whyDown returns the reason of an origin's failure. It is "" after a snapshot has skipped that.
func (b *Balancer) whyDown(o lb.Origin) string {
	if o.State != lb.Down {
		return ""
	}
	reason, _ := b.originLog.reasons.Load(o.ID)
	text, _ := reason.(string)
	return text
}

// downForSilence returns the port that took an origin down, if it was that alone.
func (b *Balancer) downForSilence(o lb.Origin) (lb.Protocol, bool) {
	return lb.SilentPort(b.whyDown(o))
}

// hasSubstitute reports whether an origin is up that could take each stream of o. Without one, an
// origin stays in use while any of its ports works.
func (b *Balancer) hasSubstitute(o lb.Origin) bool {
	rules := b.policy.Load().Rules
	for other := range b.snapshot.Load().EachOrigin() {
		if other.ID == o.ID || other.State != lb.Up || other.Weight == 0 {
			continue
		}
		lacksPool := func(r fsm.Rule) bool {
			isInPool := slices.Contains(other.Labels, r.Pool) || slices.Contains(other.Labels, r.Backup)
			return slices.Contains(o.Labels, r.Pool) && !isInPool
		}
		servesAsMuch := slices.EqualFunc(o.Endpoints.Lists(), other.Endpoints.Lists(), func(own, others []string) bool {
			return len(own) == 0 || len(others) > 0
		})
		if servesAsMuch && !slices.ContainsFunc(rules, lacksPool) {
			return true
		}
	}
	return false
}

// proposeTransition is called by the tracker. Heartbeats say nothing about a silent port, so only a
// probe ends that failure.
func (b *Balancer) proposeTransition(l *leader, c fsm.SetUp) {
	o, _ := b.snapshot.Load().Origin(c.ID)
	if _, silent := b.downForSilence(o); silent && c.Reason == liveness.ReasonHeartbeat {
		return
	}
	l.proposeTransition(c)
}

// silentPortLoop checks the silent ports that peers report, until ctx ends. It takes one origin down
// at a time, so that two cannot each count as the other's substitute.
func (b *Balancer) silentPortLoop(ctx context.Context, l *leader) {
	for wait(ctx, b, l.silentPorts.wake) {
		reports, _ := l.silentPorts.take()
		for _, o := range b.snapshot.Load().Origins() {
			port, reported := reports[o.ID]
			if !reported || o.State == lb.Down || !b.hasSubstitute(o) {
				continue
			}
			if b.confirmSilence(ctx, l, o, port) {
				down := fsm.SetUp{ID: o.ID, Incarnation: o.Incarnation, Reason: lb.SilentPortError{Port: port}.Error()}
				l.proposeTransition(down) //nolint:contextcheck // it has its own timeout
			}
		}
	}
}

func (b *Balancer) confirmSilence(ctx context.Context, l *leader, o lb.Origin, port lb.Protocol) bool {
	if b.standalone != nil {
		return b.isSilent(ctx, o, port)
	}
	request := probeRequest{Origin: o.ID, Incarnation: o.Incarnation, Index: l.index(), SilentPort: &port}
	return l.askVoters(request) == nil //nolint:contextcheck // it ends with the term
}

func (b *Balancer) isSilent(ctx context.Context, o lb.Origin, port lb.Protocol) bool {
	err := b.config.Probe.Check(ctx, lb.OnlyPort(o, port))
	return errors.Is(err, lb.ErrSilentPort) && ctx.Err() == nil
}

// suspect passes a peer's report on to the check that can confirm it.
func (l *leader) suspect(id lb.OriginID, reason string) {
	if port, silent := lb.SilentPort(reason); silent {
		l.silentPorts.put(id, port)
		return
	}
	l.tracker.Suspect(id, reason)
}

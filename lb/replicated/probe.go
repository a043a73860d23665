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

// prober checks from this peer whether an origin is alive.
type prober struct {
	*core

	dial liveness.Prober // [Config.Probe]
	ttl  time.Duration   // [Config.TTL]

	reporter  *reporter
	originLog *originLog
}

// confirm probes an origin for the leader and reports whether it confirms the claim.
func (p *prober) confirm(ctx context.Context, q probeRequest) (bool, error) {
	node, err := p.log.running()
	if err != nil {
		return false, err
	}

	err = node.Await(ctx, q.Index)
	if err != nil {
		return false, err
	}

	o, known := p.replica.snapshot.Load().Origin(q.Origin)
	isCurrent := known && o.Incarnation == q.Incarnation

	return isCurrent && p.checkClaim(ctx, o, q), nil
}

func (p *prober) checkClaim(ctx context.Context, o lb.Origin, q probeRequest) bool {
	if q.SilentPort != nil {
		return p.isSilent(ctx, o, *q.SilentPort)
	}

	err := liveness.Prober(p.probe).Check(ctx, o)
	if q.Alive || ctx.Err() != nil { // a canceled probe does not show that it is dead
		return err == nil
	}

	return err != nil && !errors.Is(err, lb.ErrNothingToProbe) && !errors.Is(err, liveness.ErrInconclusive)
}

// probe is the liveness.Prober of the leader and the voters. It adds to Config.Probe what the state
// knows: which port has failed before, and which other origin has the same address.
func (p *prober) probe(ctx context.Context, o lb.Origin) error {
	hasRTMP, err := p.askSilentPort(ctx, o)
	if err != nil {
		return err
	}

	err = p.dial(ctx, o)
	if hasRTMP && err != nil && lb.VerdictOf(err).Has(lb.FaultNoAnswer) && p.sendsHeartbeats(ctx, o.ID) {
		return nil // a firewall may hide its API
	}

	if other, ok := errors.AsType[lb.OtherOriginError](err); ok {
		// A script may register a server under an id that the server itself does not know.
		_, registered := p.replica.snapshot.Load().Origin(lb.OriginID(other.Server))
		if !registered && o.State != lb.Down && p.sendsHeartbeats(ctx, o.ID) {
			return nil
		}
	}

	if err != nil {
		p.originLog.stillDown(o, err)
		return err
	}

	return p.checkNotReplaced(ctx, o)
}

// askSilentPort asks the port for whose silence an origin is down, and reports whether that is RTMP and answers. The
// last origin of its kind may come up without that port (law 1), so it keeps half of the time for the usual probe.
func (p *prober) askSilentPort(ctx context.Context, o lb.Origin) (hasRTMP bool, _ error) {
	port, silent := p.downForSilence(o)
	if !silent {
		return false, nil
	}

	if len(p.substitutes(o)) > 0 {
		return port == lb.RTMP, p.dial(ctx, lb.OnlyPort(o, port))
	}

	ctx, cancel := context.WithTimeout(ctx, liveness.ProbeTimeout/2)
	defer cancel()

	return port == lb.RTMP && !o.Static && p.dial(ctx, lb.OnlyPort(o, port)) == nil, nil
}

// checkNotReplaced tells identities apart by heartbeats, for servers that do not tell theirs.
func (p *prober) checkNotReplaced(ctx context.Context, o lb.Origin) error {
	other := latestNeighbor(p.replica.snapshot.Load(), &o)
	if other == nil {
		return nil
	}

	isSilent := o.State == lb.Down || !p.sendsHeartbeats(ctx, o.ID)
	if isSilent && p.sendsHeartbeats(ctx, other.ID) {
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

func (p *prober) sendsHeartbeats(ctx context.Context, id lb.OriginID) bool {
	isRecent := func() bool { return time.Since(p.reporter.heartbeats.of(id).at) <= p.ttl }
	if isRecent() {
		return true
	}

	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()

	_ = p.reporter.SyncHeartbeats(ctx) // without a leader, no verdict follows
	return isRecent()
}

// downForSilence returns the port that must answer before an origin is up again. An SRS that accepts no more clients
// looks like one that hangs, but its heartbeats go on.
func (p *prober) downForSilence(o lb.Origin) (lb.Protocol, bool) {
	reason := p.originLog.whyDown(o)
	if reason.Has(lb.FaultNoAnswer) && len(o.Endpoints.RTMP) > 0 {
		return lb.RTMP, true
	}

	return reason.Port, reason.Has(lb.FaultSilentPort)
}

// substitutes returns the origins that are up and could take each stream of o. Without one, an
// origin stays in use while any of its ports works.
func (p *prober) substitutes(o lb.Origin) (found []lb.Origin) {
	rules := p.policy.Load().Rules
	for other := range p.replica.snapshot.Load().EachOrigin() {
		if other.ID == o.ID || !other.TakesStreams() {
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
			found = append(found, *other)
		}
	}

	return found
}

func (p *prober) isSilent(ctx context.Context, o lb.Origin, port lb.Protocol) bool {
	err := p.dial.Check(ctx, lb.OnlyPort(o, port))
	return errors.Is(err, lb.ErrSilentPort) && ctx.Err() == nil
}

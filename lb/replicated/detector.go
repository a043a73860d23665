package replicated

import (
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/singleflight"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/liveness"
)

// probeRequest asks a voter to confirm that an incarnation is alive, or dead. The field names are
// part of the wire format.
type probeRequest struct {
	Origin      lb.OriginID
	Incarnation lb.Incarnation
	Alive       bool   // the claim to confirm
	Index       uint64 // log index that the voter must have applied
	// SilentPort, if set, is the claim instead: that port answers nothing.
	SilentPort *lb.Protocol `json:",omitempty"`
}

// detector takes origins down and brings them up during a term, when a majority of the voters agrees.
type detector struct {
	term   context.Context //nolint:containedctx // polls and probes outlive their callers, but not the term
	node   Node
	prober *prober

	tracker     *liveness.Tracker
	silentPorts *workQueue[lb.OriginID, lb.Protocol] // as peers have reported them
	arrivals    arrivalProbes
	polls       singleflight.Group
}

func newDetector(term context.Context, node Node, prober *prober) *detector {
	d := &detector{term: term, node: node, prober: prober, silentPorts: newWorkQueue[lb.OriginID, lb.Protocol]()}

	config := liveness.Config{TTL: prober.ttl, Probe: prober.probe, NeedsProbe: d.isDownForSilence}
	if !prober.log.standalone {
		config.Poll = d.poll
	}

	d.tracker = liveness.New(d.proposeTransitions, config)

	return d
}

// suspect passes a peer's report on to the check that can confirm it.
func (d *detector) suspect(id lb.OriginID, reason lb.Verdict) {
	if reason.Has(lb.FaultSilentPort) {
		d.silentPorts.put(id, reason.Port)
		return
	}

	d.tracker.Suspect(id, reason)
}

// poll implements liveness.Config.Poll. A peer with a broken network sees healthy origins as dead,
// so a majority of the voters must confirm each transition. Concurrent polls of the same origin are
// coalesced.
func (d *detector) poll(_ context.Context, o lb.Origin) error {
	down := o.State == lb.Down
	q := probeRequest{Origin: o.ID, Incarnation: o.Incarnation, Alive: down}
	_, err, _ := d.polls.Do(fmt.Sprint(q), func() (any, error) { //nolint:contextcheck // shared with other callers
		q.Index = appliedIndex(d.node)
		return nil, d.askVoters(q)
	})

	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", liveness.ErrInconclusive, err)
	case down:
		return nil
	default:
		return lb.ErrSeenDead
	}
}

func (d *detector) askVoters(q probeRequest) error {
	ctx, cancel := context.WithTimeout(d.term, pollTimeout)
	defer cancel()

	return callProbe.AskVoters(ctx, d.prober.log.group, q)
}

// isDownForSilence implements liveness.Config.NeedsProbe. Heartbeats say nothing about a silent port.
func (d *detector) isDownForSilence(id lb.OriginID) bool {
	o, _ := d.prober.replica.snapshot.Load().Origin(id)
	_, isSilent := d.prober.downForSilence(o)

	return isSilent
}

// proposeTransitions takes origins down or brings them up, in one entry.
func (d *detector) proposeTransitions(transitions ...fsm.SetUp) {
	var commands []fsm.Command
	for _, c := range transitions {
		if !c.Up && d.arrivals.wasGone(c.ID, c.Incarnation) {
			verdict := lb.DecodeVerdict(c.Reason)
			verdict.Fault |= lb.FaultAlreadyGone
			c.Reason = verdict.Encode()
		}

		commands = append(commands, c)
	}

	_, _ = proposeWithTimeout(context.Background(), d.node, commands...) // retried after the next probe
}

// checkSilentPorts checks the ports that peers have reported. It takes one origin down at a time, so that
// two cannot each count as the other's substitute. A port that is silent at all origins takes none down.
func (d *detector) checkSilentPorts(ctx context.Context) {
	reports, _ := d.silentPorts.take()

	for _, o := range d.prober.replica.snapshot.Load().Origins() {
		port, reported := reports[o.ID]
		answers := func(other lb.Origin) bool { return d.prober.dial.Check(ctx, lb.OnlyPort(other, port)) == nil }
		if !reported || o.State == lb.Down || !slices.ContainsFunc(d.prober.substitutes(o), answers) {
			continue
		}

		if d.confirmSilence(ctx, o, port) {
			down := fsm.SetUp{ID: o.ID, Incarnation: o.Incarnation, Reason: lb.VerdictOf(lb.SilentPortError{Port: port}).Encode()}
			d.proposeTransitions(down) //nolint:contextcheck // it has its own timeout
		}
	}
}

func (d *detector) confirmSilence(ctx context.Context, o lb.Origin, port lb.Protocol) bool {
	if d.prober.log.standalone {
		return d.prober.isSilent(ctx, o, port)
	}

	request := probeRequest{Origin: o.ID, Incarnation: o.Incarnation, Index: appliedIndex(d.node), SilentPort: &port}
	return d.askVoters(request) == nil //nolint:contextcheck // it ends with the term
}

// probeAtArrival probes the origins to which streams have just failed over.
func (d *detector) probeAtArrival(s *fsm.State, origins []lb.OriginID) {
	for _, id := range origins {
		if o, known := s.Origin(id); known { // the same entry may have removed it
			d.arrivals.start(d.term, d.prober.dial, o)
		}
	}
}

package replicated

import (
	"context"
	"fmt"
	"time"

	"srsx/fsm"
	"srsx/lb"
)

// maxMirrored is the largest number of origins whose heartbeats come with the reply to every report.
// Beyond it a peer gets them only on request, or the leader's work would be peers times origins.
const maxMirrored = 16

// report is what a peer has observed since its last report.
type report struct {
	Holder   fsm.Holder
	Beats    map[lb.OriginID]beat
	Suspects map[lb.OriginID]string // to the reason
	// Publishing lists the generations with a local publisher, during a [publisherAudit].
	Publishing []uint64 `json:",omitempty"`
	// Brief asks for a reply without heartbeats. An older leader sends them anyway.
	Brief bool `json:",omitempty"`
	// Measures means that the peer understands usageKey.
	Measures bool `json:",omitempty"`
}

// beat is an origin's last heartbeat on the wire. It has an age, since clocks differ.
type beat struct {
	Ago  time.Duration
	Load *lb.Load
}

// reporter sends this peer's reports, and mirrors the heartbeats in the replies.
type reporter struct {
	self       fsm.Holder
	log        *sharedLog
	replica    *replica
	meter      *meter
	heartbeats *heartbeats
}

// SyncHeartbeats implements lb.Balancer. Concurrent callers share one report.
func (rp *reporter) SyncHeartbeats(ctx context.Context) error {
	synced := rp.heartbeats.requestSync()
	if synced == nil {
		return nil
	}

	if err := rp.log.Decisive(); err != nil {
		return err
	}

	rp.log.wait(ctx, synced)

	rp.heartbeats.mu.Lock()
	defer rp.heartbeats.mu.Unlock()

	if !rp.heartbeats.freshLocked() {
		return fmt.Errorf("%w: the leader has not sent the heartbeats of the origins", lb.ErrUndecided)
	}

	return nil
}

// Suspect implements lb.Balancer. The leader does the probing.
func (rp *reporter) Suspect(id lb.OriginID, reason error) {
	h := rp.heartbeats

	h.mu.Lock()
	defer h.mu.Unlock()

	h.suspects[id] = reason.Error()
	signal(h.urgent)
}

func (rp *reporter) reportLoop(ctx context.Context, node Node) {
	ticker := lb.NewAlignedTicker(reportInterval)
	defer ticker.Stop()

	for audited := false; ; {
		audited = rp.sendReport(ctx, node, audited)
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		case <-rp.heartbeats.urgent:
		}
	}
}

// sendReport lists the publishers during an audit, and returns whether the leader still runs one.
func (rp *reporter) sendReport(ctx context.Context, node Node, audited bool) bool { //nolint:revive // the state itself, not a mode
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	r := rp.heartbeats.takeReport(rp.self)
	r.Measures = rp.meter.meters.Load() != nil
	if audited {
		r.Publishing = rp.replica.published()
	}

	if synced := rp.heartbeats.takeSync(); synced != nil {
		defer close(synced)
	} else {
		r.Brief = rp.replica.snapshot.Load().OriginCount() > maxMirrored
	}

	var beats map[lb.OriginID]beat
	if call(ctx, node, requestReport, r, &beats) != nil {
		rp.heartbeats.requeue(r)
		return audited
	}

	_, audited = beats[auditKey]
	if _, lacks := beats[usageKey]; lacks {
		signal(rp.meter.unknownToLeader)
	}

	if !r.Brief {
		rp.heartbeats.merge(beats)
	}

	return audited
}

// handleReport returns the last heartbeat of every origin, unless the report is brief.
func (l *leader) handleReport(r report) map[lb.OriginID]beat {
	l.leases.renew(r.Holder, time.Now())
	for id, b := range r.Beats {
		l.decider.setLoad(id, b.Load)
		l.detector.tracker.Beat(id, time.Now().Add(-b.Ago))
	}

	for id, reason := range r.Suspects {
		l.detector.suspect(id, reason)
	}

	beats := make(map[lb.OriginID]beat)
	if l.audit.record(r, time.Now()) {
		beats[auditKey] = beat{}
	}

	if r.Measures && l.lacksUsage(r.Holder.Peer) {
		beats[usageKey] = beat{}
	}

	if r.Brief {
		return beats
	}

	l.node.View(func(s *fsm.State) {
		for _, o := range s.Origins() {
			reported := l.decider.load(o.ID)
			if at := l.detector.tracker.LastBeat(o.ID); !at.IsZero() {
				beats[o.ID] = beat{time.Since(at), reported}
			} else if o.Static && reported != nil {
				beats[o.ID] = beat{time.Since(reported.At), reported}
			}
		}
	})

	return beats
}

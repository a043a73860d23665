package replicated

import (
	"context"
	"fmt"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/jobs"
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

// reportReply has the origins' last heartbeats, and perhaps auditKey and usageKey.
type reportReply map[lb.OriginID]beat

// beat is an origin's last heartbeat on the wire. It has an age, since clocks differ.
type beat struct {
	Ago  time.Duration
	Load *lb.Load
}

// reporter sends this peer's reports, and mirrors the heartbeats in the replies.
type reporter struct {
	*core

	meter      *meter
	heartbeats *heartbeats

	// Only the job uses these.
	audited bool          // the leader runs a [publisherAudit]
	synced  chan struct{} // of heartbeats.takeSync, for the report in flight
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
	if !rp.heartbeats.isFresh() {
		return fmt.Errorf("%w: the leader has not sent the heartbeats of the origins", lb.ErrUndecided)
	}

	return nil
}

// Suspect implements lb.Balancer. The leader does the probing.
func (rp *reporter) Suspect(id lb.OriginID, reason error) { rp.heartbeats.suspect(id, reason.Error()) }

func (rp *reporter) reportJob() jobs.Job {
	reports := &group.Reporter[report, reportReply]{
		Group: rp.log.group, Call: callReport, Timeout: requestTimeout, Make: rp.makeReport, Done: rp.finishReport,
	}

	return jobs.Job{Name: "balancer.report", AtStart: true, Every: reportInterval, Wake: rp.heartbeats.urgent, Do: reports.Send}
}

func (rp *reporter) makeReport(bool) (report, bool) {
	r := rp.heartbeats.takeReport(rp.self)
	r.Measures = rp.meter.isRunning()
	if rp.audited {
		r.Publishing = rp.replica.published()
	}

	rp.synced = rp.heartbeats.takeSync()
	r.Brief = rp.synced == nil && rp.replica.snapshot.Load().OriginCount() > maxMirrored

	return r, true
}

func (rp *reporter) finishReport(_ context.Context, o group.Outcome[report, reportReply]) {
	if rp.synced != nil {
		defer close(rp.synced)
	}

	if o.Err != nil {
		rp.heartbeats.requeue(o.Report)
		return
	}

	_, rp.audited = o.Answer[auditKey]
	if _, lacksUsage := o.Answer[usageKey]; lacksUsage {
		rp.meter.reportWhole()
	}

	if !o.Report.Brief {
		rp.heartbeats.merge(o.Answer)
	}
}

// handleReport returns the last heartbeat of every origin, unless the report is brief.
func (l *leader) handleReport(r report) reportReply {
	l.leases.renew(r.Holder, time.Now())
	for id, b := range r.Beats {
		l.decider.setLoad(id, b.Load)
		l.detector.tracker.Beat(id, time.Now().Add(-b.Ago))
	}

	for id, reason := range r.Suspects {
		l.detector.suspect(id, reason)
	}

	beats := make(reportReply)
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

package replicated

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/singleflight"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/jobs"
)

// maxMirrored is the largest number of origins whose heartbeats come with the reply to every report.
// Beyond it a peer gets them only on request, or the leader's work would be peers times origins.
const maxMirrored = 16

// report is what a peer has observed since its last report.
type report struct {
	Holder   fsm.Holder
	Beats    map[lb.OriginID]beat
	Suspects map[lb.OriginID]string     // the texts of Verdicts; a leader of 0.7.0 skips a verdict without one
	Verdicts map[lb.OriginID]lb.Verdict `json:",omitempty"`
	// Publishing lists the generations with a local publisher, during a [publisherAudit].
	Publishing []uint64 `json:",omitempty"`
	// Brief asks for a reply without heartbeats.
	Brief bool `json:",omitempty"`
	// Measures means that the peer sends load reports, so usageKey may ask for a whole one.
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
	suspects   *workQueue[lb.OriginID, lb.Verdict]
	syncs      singleflight.Group

	audited bool // the leader runs a [publisherAudit]; only the job uses this
}

// SyncHeartbeats implements lb.Balancer. Concurrent callers share one empty report.
func (rp *reporter) SyncHeartbeats(ctx context.Context) error {
	if rp.heartbeats.isFresh() {
		return nil
	}

	if err := rp.log.Decisive(); err != nil {
		return err
	}

	select {
	case result := <-rp.syncs.DoChan("", func() (any, error) { return rp.exchange(context.WithoutCancel(ctx), report{Holder: rp.self}) }):
		return result.Err
	case <-ctx.Done():
		return fmt.Errorf("%w: the leader has not sent the heartbeats of the origins", lb.ErrUndecided)
	}
}

// Suspect implements lb.Balancer. The leader does the probing.
func (rp *reporter) Suspect(id lb.OriginID, reason error) { rp.suspects.put(id, lb.VerdictOf(reason)) }

func (rp *reporter) reportJob() jobs.Job {
	return jobs.Job{Name: "balancer.report", AtStart: true, Every: reportInterval, Wake: rp.suspects.wake, Do: rp.sendReport}
}

func (rp *reporter) sendReport(ctx context.Context) error {
	suspects, _ := rp.suspects.take()
	r := rp.heartbeats.takeReport(rp.self, suspects)
	r.Measures = rp.meter.isRunning()
	r.Brief = rp.replica.snapshot.Load().OriginCount() > maxMirrored
	if rp.audited {
		r.Publishing = rp.replica.published()
	}

	reply, err := rp.exchange(ctx, r)
	if err != nil {
		rp.heartbeats.requeue(r)
		rp.suspects.keep(suspects)
		return err
	}

	_, rp.audited = reply[auditKey]
	if _, lacksUsage := reply[usageKey]; lacksUsage {
		rp.meter.reportWhole()
	}

	return nil
}

// exchange sends a report, and mirrors the heartbeats of the reply.
func (rp *reporter) exchange(ctx context.Context, r report) (reportReply, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	reply, err := askLeader(ctx, rp.log, callReport, r)
	if err == nil && !r.Brief {
		rp.heartbeats.merge(reply)
	}

	return reply, err
}

// handleReport returns the last heartbeat of every origin, unless the report is brief.
func (l *leader) handleReport(r report) reportReply {
	l.leases.renew(r.Holder, time.Now())
	for id, b := range r.Beats {
		l.decider.setLoad(id, b.Load)
		l.detector.tracker.Beat(id, time.Now().Add(-b.Ago))
	}

	for id, verdict := range r.Verdicts {
		l.detector.suspect(id, verdict)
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
			if at := l.detector.tracker.Of(o.ID).Beat; !at.IsZero() {
				beats[o.ID] = beat{time.Since(at), reported}
			} else if o.Static && reported != nil {
				beats[o.ID] = beat{time.Since(reported.At), reported}
			}
		}
	})

	return beats
}

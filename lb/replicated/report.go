package replicated

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"srsx/fsm"
	"srsx/lb"
)

// reportInterval is how often a peer reports to the leader. A report also renews
// the peer's lease.
const reportInterval = time.Second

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

// heartbeats is the soft state of origins, which is not in the log. Every peer
// mirrors the leader's, so that all show the same; see maxMirrored.
type heartbeats struct {
	urgent chan struct{} // requests an immediate report

	mu         sync.Mutex
	synced     time.Time     // of the last merge
	syncing    chan struct{} // closed after the next report, which must not be brief; nil: no request
	latest     map[lb.OriginID]heartbeat
	unreported map[lb.OriginID]bool
	suspects   map[lb.OriginID]string
}

type heartbeat struct {
	at   time.Time
	load *lb.Load
	// polled is what the leader has asked the origin, if its heartbeats have no load. It is not reported back.
	polled *lb.Load
}

func newHeartbeats() *heartbeats {
	return &heartbeats{
		urgent:     make(chan struct{}, 1),
		latest:     make(map[lb.OriginID]heartbeat),
		unreported: make(map[lb.OriginID]bool),
		suspects:   make(map[lb.OriginID]string),
	}
}

func (h *heartbeats) record(r lb.Registration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if id := r.Origin.ID; !r.Origin.Static {
		h.latest[id] = heartbeat{at: time.Now(), load: r.Load, polled: h.latest[id].polled}
		h.unreported[id] = true
	}
}

func (h *heartbeats) of(id lb.OriginID) heartbeat {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.latest[id]
}

func (h *heartbeats) takeReport(holder fsm.Holder) report {
	h.mu.Lock()
	defer h.mu.Unlock()
	r := report{Holder: holder, Beats: make(map[lb.OriginID]beat), Suspects: maps.Clone(h.suspects)}
	for id := range h.unreported {
		r.Beats[id] = beat{time.Since(h.latest[id].at), h.latest[id].load}
	}
	clear(h.unreported)
	clear(h.suspects)
	return r
}

func (h *heartbeats) requeue(r report) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for id := range r.Beats {
		h.unreported[id] = true
	}
	maps.Copy(h.suspects, r.Suspects)
}

// merge adopts the leader's heartbeats, except where this peer has an unreported
// one. Comparing times would not work: the leader's are skewed by the reply's delay.
func (h *heartbeats) merge(beats map[lb.OriginID]beat) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.synced = time.Now()
	maps.DeleteFunc(h.latest, func(id lb.OriginID, _ heartbeat) bool { return !h.unreported[id] })
	for id, b := range beats {
		at := time.Now().Add(-b.Ago)
		switch {
		case h.unreported[id]:
		case b.Load != nil && b.Load.Polled:
			h.latest[id] = heartbeat{at: at, polled: b.Load}
		default:
			h.latest[id] = heartbeat{at: at, load: b.Load}
		}
	}
}

// requestSync returns a channel that is closed after the next report, or nil if the mirror is fresh.
func (h *heartbeats) requestSync() <-chan struct{} {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.freshLocked() {
		return nil
	}
	if h.syncing == nil {
		h.syncing = make(chan struct{})
		signal(h.urgent)
	}
	return h.syncing
}

// takeSync returns the channel of requestSync for the caller to close, or nil.
func (h *heartbeats) takeSync() chan struct{} {
	h.mu.Lock()
	defer h.mu.Unlock()
	requested := h.syncing
	h.syncing = nil
	return requested
}

func (h *heartbeats) freshLocked() bool { return time.Since(h.synced) < 2*reportInterval }

// SyncHeartbeats implements lb.Balancer. Concurrent callers share one report.
func (b *Balancer) SyncHeartbeats(ctx context.Context) error {
	synced := b.heartbeats.requestSync()
	if synced == nil {
		return nil
	}
	if err := b.Decisive(); err != nil {
		return err
	}
	wait(ctx, b, synced)
	b.heartbeats.mu.Lock()
	defer b.heartbeats.mu.Unlock()
	if !b.heartbeats.freshLocked() {
		return fmt.Errorf("%w: the leader has not sent the heartbeats of the origins", lb.ErrUndecided)
	}
	return nil
}

// Suspect implements lb.Balancer. The leader does the probing.
func (b *Balancer) Suspect(id lb.OriginID, reason error) {
	h := b.heartbeats
	h.mu.Lock()
	defer h.mu.Unlock()
	h.suspects[id] = reason.Error()
	signal(h.urgent)
}

func (b *Balancer) reportLoop(ctx context.Context, node Node) {
	ticker := lb.NewAlignedTicker(reportInterval)
	defer ticker.Stop()
	for audited := false; ; {
		audited = b.sendReport(ctx, node, audited)
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		case <-b.heartbeats.urgent:
		}
	}
}

// sendReport lists the publishers during an audit, and returns whether the leader still runs one.
func (b *Balancer) sendReport(ctx context.Context, node Node, audited bool) bool { //nolint:revive // the state itself, not a mode
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	r := b.heartbeats.takeReport(b.config.Holder)
	r.Measures = b.measured.meters.Load() != nil
	if audited {
		r.Publishing = b.published()
	}
	if synced := b.heartbeats.takeSync(); synced != nil {
		defer close(synced)
	} else {
		r.Brief = b.snapshot.Load().OriginCount() > maxMirrored
	}
	var beats map[lb.OriginID]beat
	if call(ctx, node, requestReport, r, &beats) != nil {
		b.heartbeats.requeue(r)
		return audited
	}
	_, audited = beats[auditKey]
	if _, lacks := beats[usageKey]; lacks {
		signal(b.measured.unknownToLeader)
	}
	if !r.Brief {
		b.heartbeats.merge(beats)
	}
	return audited
}

// handleReport returns the last heartbeat of every origin, unless the report is brief.
func (l *leader) handleReport(r report) map[lb.OriginID]beat {
	l.leases.renew(r.Holder, time.Now())
	for id, b := range r.Beats {
		l.decider.setLoad(id, b.Load)
		l.tracker.Beat(id, time.Now().Add(-b.Ago))
	}
	for id, reason := range r.Suspects {
		l.suspect(id, reason)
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
			if at := l.tracker.LastBeat(o.ID); !at.IsZero() {
				beats[o.ID] = beat{time.Since(at), reported}
			} else if o.Static && reported != nil {
				beats[o.ID] = beat{time.Since(reported.At), reported}
			}
		}
	})
	return beats
}

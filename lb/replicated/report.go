package replicated

import (
	"context"
	"maps"
	"sync"
	"time"

	"srsx/fsm"
	"srsx/lb"
)

// reportInterval is how often a peer reports to the leader. A report also renews
// the peer's lease.
const reportInterval = time.Second

// report is what a peer has observed since its last report.
type report struct {
	Holder   fsm.Holder
	Beats    map[lb.OriginID]beat
	Suspects map[lb.OriginID]string // to the reason
	// Publishing lists the generations with a local publisher, during a [publisherAudit].
	Publishing []uint64 `json:",omitempty"`
}

// beat is an origin's last heartbeat on the wire. It has an age, since clocks differ.
type beat struct {
	Ago  time.Duration
	Load *lb.Load
}

// heartbeats is the soft state of origins, which is not in the log. Every peer
// mirrors the leader's, so that all show the same.
type heartbeats struct {
	urgent chan struct{} // requests an immediate report

	mu         sync.Mutex
	latest     map[lb.OriginID]heartbeat
	unreported map[lb.OriginID]bool
	suspects   map[lb.OriginID]string
}

type heartbeat struct {
	at   time.Time
	load *lb.Load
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
		h.latest[id] = heartbeat{time.Now(), r.Load}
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
	maps.DeleteFunc(h.latest, func(id lb.OriginID, _ heartbeat) bool { return !h.unreported[id] })
	for id, b := range beats {
		if !h.unreported[id] {
			h.latest[id] = heartbeat{time.Now().Add(-b.Ago), b.Load}
		}
	}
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
	for {
		b.sendReport(ctx, node)
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		case <-b.heartbeats.urgent:
		}
	}
}

func (b *Balancer) sendReport(ctx context.Context, node Node) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	r := b.heartbeats.takeReport(b.config.Holder)
	if !b.heartbeats.of(auditKey).at.IsZero() {
		r.Publishing = b.published()
	}
	var beats map[lb.OriginID]beat
	if call(ctx, node, requestReport, r, &beats) != nil {
		b.heartbeats.requeue(r)
		return
	}
	b.heartbeats.merge(beats)
}

// handleReport returns the last heartbeat of every origin.
func (l *leader) handleReport(r report) map[lb.OriginID]beat {
	l.leases.renew(r.Holder, time.Now())
	for id, b := range r.Beats {
		l.decider.setLoad(id, b.Load)
		l.tracker.Beat(id, time.Now().Add(-b.Ago))
	}
	for id, reason := range r.Suspects {
		l.tracker.Suspect(id, reason)
	}
	beats := make(map[lb.OriginID]beat)
	if l.audit.record(r, time.Now()) {
		beats[auditKey] = beat{}
	}
	l.node.View(func(s *fsm.State) {
		for _, o := range s.Origins() {
			if at := l.tracker.LastBeat(o.ID); !at.IsZero() {
				beats[o.ID] = beat{time.Since(at), l.decider.load(o.ID)}
			}
		}
	})
	return beats
}

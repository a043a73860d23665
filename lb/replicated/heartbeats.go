package replicated

import (
	"maps"
	"sync"
	"time"

	"srsx/fsm"
	"srsx/lb"
)

// heartbeats is the soft state of origins, which is not in the log. Every peer
// mirrors the leader's, so that all show the same; see maxMirrored.
type heartbeats struct {
	mu         sync.Mutex
	synced     time.Time // of the last merge
	latest     map[lb.OriginID]heartbeat
	unreported map[lb.OriginID]bool
}

type heartbeat struct {
	at   time.Time
	load *lb.Load
	// polled is what the leader has asked the origin, if its heartbeats have no load. It is not reported back.
	polled *lb.Load
}

func newHeartbeats() *heartbeats {
	return &heartbeats{
		latest:     make(map[lb.OriginID]heartbeat),
		unreported: make(map[lb.OriginID]bool),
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

func (h *heartbeats) takeReport(holder fsm.Holder, suspects map[lb.OriginID]lb.Verdict) report {
	h.mu.Lock()
	defer h.mu.Unlock()

	r := report{Holder: holder, Beats: make(map[lb.OriginID]beat), Suspects: make(map[lb.OriginID]string), Verdicts: suspects}
	for id, verdict := range suspects {
		r.Suspects[id] = verdict.Text
	}

	for id := range h.unreported {
		r.Beats[id] = beat{time.Since(h.latest[id].at), h.latest[id].load}
	}

	clear(h.unreported)
	return r
}

func (h *heartbeats) requeue(r report) {
	h.mu.Lock()
	defer h.mu.Unlock()

	for id := range r.Beats {
		h.unreported[id] = true
	}
}

// merge adopts the leader's heartbeats, except where this peer has an unreported
// one. Comparing times would not work: the leader's are skewed by the reply's delay.
func (h *heartbeats) merge(beats map[lb.OriginID]beat) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.synced = time.Now()
	maps.DeleteFunc(h.latest, func(id lb.OriginID, _ heartbeat) bool { return !h.unreported[id] })
	for id, b := range beats {
		if h.unreported[id] {
			continue
		}

		at := time.Now().Add(-b.Ago)
		if b.Load != nil && b.Load.Polled {
			h.latest[id] = heartbeat{at: at, polled: b.Load}
		} else {
			h.latest[id] = heartbeat{at: at, load: b.Load}
		}
	}
}

func (h *heartbeats) isFresh() bool {
	h.mu.Lock()
	defer h.mu.Unlock()

	return time.Since(h.synced) < 2*reportInterval
}

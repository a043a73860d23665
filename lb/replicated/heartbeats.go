package replicated

import (
	"maps"
	"sync"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/jobs"
)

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

// suspect makes a report due that asks the leader to probe an origin.
func (h *heartbeats) suspect(id lb.OriginID, reason string) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.suspects[id] = reason
	jobs.Signal(h.urgent)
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

// requestSync returns a channel that is closed after the next report, or nil if the mirror is fresh.
func (h *heartbeats) requestSync() <-chan struct{} {
	h.mu.Lock()
	defer h.mu.Unlock()

	if h.freshLocked() {
		return nil
	}

	if h.syncing == nil {
		h.syncing = make(chan struct{})
		jobs.Signal(h.urgent)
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

func (h *heartbeats) isFresh() bool {
	h.mu.Lock()
	defer h.mu.Unlock()

	return h.freshLocked()
}

func (h *heartbeats) freshLocked() bool { return time.Since(h.synced) < 2*reportInterval }

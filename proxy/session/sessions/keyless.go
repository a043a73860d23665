package sessions

import (
	"maps"
	"slices"
	"time"

	"srsx/lb"
	"srsx/proxy"
)

// isKeyless reports whether a viewer could not pass a lock on its stream. HLS checks each request instead.
func (e *Entry) isKeyless() bool {
	by := e.Grant().By
	hasNoKey := by == proxy.ByDefault || by == proxy.ByRule || by == proxy.ByHook

	return hasNoKey && !e.Request.Publish && !e.IsPull() && !e.Request.Kind.IsPolled()
}

// KeylessStreams returns the streams that have viewers without a key or signature, in no order.
func (t *Table) KeylessStreams() []lb.Stream {
	streams := make(map[lb.Stream]bool)
	for _, e := range t.All() {
		if e.isKeyless() {
			streams[e.Request.Stream] = true
		}
	}

	return slices.Collect(maps.Keys(streams))
}

// EndKeyless ends those viewers of each stream that came before its time.
func (t *Table) EndKeyless(cutoffs map[lb.Stream]time.Time) {
	for stream, cutoff := range cutoffs {
		if cutoff.IsZero() {
			continue
		}

		for _, e := range t.OfStream(stream) {
			if e.isKeyless() && e.Started.Before(cutoff) {
				t.End(e.ID, proxy.ErrLocked)
			}
		}
	}
}

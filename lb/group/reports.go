package group

import (
	"iter"
	"time"
)

// Reports is the leader's side of a [Reporter]: the last report of each peer during one term, by node ID.
//
// It also tells which peers have fallen silent. Gossip cannot tell that: a peer may be alive and still not reach
// the leader. Each user chooses how much lateness it accepts. Reports has no clock and no lock.
type Reports[Report any] struct {
	listening time.Time // since then, reports could reach this leader
	last      map[string]heard[Report]
}

type heard[Report any] struct {
	report Report
	due    time.Time // of the next one
}

// NewReports returns the reports of a leader whose term begins now.
func NewReports[Report any](now time.Time) *Reports[Report] {
	return &Reports[Report]{listening: now, last: make(map[string]heard[Report])}
}

// Hear records a peer's report, and when its next one is due.
func (r *Reports[R]) Hear(peer string, report R, due time.Time) { r.last[peer] = heard[R]{report, due} }

// Of returns a peer's last report, or the zero value.
func (r *Reports[R]) Of(peer string) R { return r.last[peer].report }

// Len returns the number of peers with a report.
func (r *Reports[R]) Len() int { return len(r.last) }

// All yields the last reports by node ID, in no order.
func (r *Reports[R]) All() iter.Seq2[string, R] {
	return func(yield func(string, R) bool) {
		for peer, h := range r.last {
			if !yield(peer, h.report) {
				return
			}
		}
	}
}

// IsCurrent reports whether a peer has reported, and its next report is at most grace late. Give new work only
// to such a peer.
func (r *Reports[R]) IsCurrent(peer string, now time.Time, grace time.Duration) bool {
	h, known := r.last[peer]

	return known && now.Sub(h.due) <= grace
}

// Silence returns how late a peer's report is; negative: it is not due yet. It counts only the time in which
// this leader could have heard it. Take work from a peer only by this measure.
func (r *Reports[R]) Silence(peer string, now time.Time) time.Duration {
	return min(now.Sub(r.last[peer].due), r.Listened(now))
}

// Listened returns for how long reports could reach this leader.
func (r *Reports[R]) Listened(now time.Time) time.Duration { return now.Sub(r.listening) }

// Resume notes that the leader itself could not hear until now, so that it blames no peer for that time.
func (r *Reports[R]) Resume(now time.Time) { r.listening = now }

// Forget deletes and returns the reports of the peers that are more than grace late.
func (r *Reports[R]) Forget(now time.Time, grace time.Duration) (forgotten []R) {
	for peer, h := range r.last {
		if !r.IsCurrent(peer, now, grace) {
			forgotten = append(forgotten, h.report)
			delete(r.last, peer)
		}
	}

	return forgotten
}

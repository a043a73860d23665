package fsm

import (
	"maps"
	"slices"
	"time"
)

// How long a placement outlives its last holder.
const (
	// ReleaseAfter applies when the last session ended, so that a client that reconnects finds its
	// stream on the same origin.
	ReleaseAfter = 10 * time.Second
	// OrphanAfter applies when the last holder was a lost peer. Its clients reconnect through other
	// peers.
	OrphanAfter = 10 * time.Minute
)

// Expire removes a placement that has been idle for ReleaseAfter, or for OrphanAfter if it is an
// orphan. Of any other placement it removes the overdue copies.
type Expire struct {
	Stream     Stream
	Generation uint64
}

func (c Expire) apply(s *State) Result {
	r, ok := s.fenced(c.Stream, c.Generation)
	switch {
	case !ok:
		return Result{}
	case r.idleSince == 0 || s.now < r.expiresAt():
		if r.copiesDue(s.now) {
			return s.expireCopies(r)
		}
		return Result{Err: ErrStale}
	case r.orphaned:
		return s.drop(r, Released, "peer lost, nobody came back")
	default:
		return s.drop(r, Released, "last session ended")
	}
}

// PeerGone removes all holds of a lost run of a peer. A placement without other
// holders becomes an orphan until it is held again or OrphanAfter has passed.
type PeerGone struct{ Holder Holder }

func (c PeerGone) apply(s *State) Result {
	for _, r := range s.recordsHeldBy(c.Holder) {
		s.update(r, func(r *record) {
			r.removeHolder(c.Holder, s.now)
			r.orphaned = len(r.holders) == 0
		})
		s.emit(r.change(Held, "peer lost"))
	}
	return Result{}
}

// recordsHeldBy scans all placements. Peers are lost too rarely to justify an index.
func (s *State) recordsHeldBy(h Holder) []*record {
	if s.perHolder[h] == 0 {
		return nil
	}
	return sortByGeneration(func(yield func(*record) bool) {
		s.byStream.Scan(func(r *record) bool { return !r.heldBy(h) || yield(r) })
	})
}

// HeldBy returns the streams that one run of a peer holds, oldest first.
func (s *State) HeldBy(h Holder) (streams []Stream) {
	for _, r := range s.recordsHeldBy(h) {
		streams = append(streams, r.stream)
	}
	return streams
}

// Holds reports whether h holds at least one placement.
func (s *State) Holds(h Holder) bool { return s.perHolder[h] > 0 }

// Holders returns the peers that hold at least one placement, sorted.
func (s *State) Holders() []Holder {
	return slices.DeleteFunc(slices.SortedFunc(maps.Keys(s.perHolder), Holder.compare), func(h Holder) bool { return h == FoundHolder })
}

// Due returns up to limit commands that end overdue drains, copies and idle placements.
// logTime is the time that the next entry would get. Due repeats a command until it is applied.
func (s *State) Due(logTime time.Time, limit int) []Command {
	var due []Command
	for _, o := range s.origins {
		if o.drained(logTime) && len(due) < limit {
			due = append(due, DrainOver{ID: o.ID})
		}
	}
	for r := range s.withCopies.Scan {
		if len(due) < limit && r.copiesDue(logTime.UnixMilli()) {
			due = append(due, Expire{Stream: r.stream, Generation: r.generation})
		}
	}
	for r := range s.byExpiry.Scan {
		if len(due) >= limit || r.expiresAt() > logTime.UnixMilli() {
			break
		}
		due = append(due, Expire{Stream: r.stream, Generation: r.generation})
	}
	return due
}

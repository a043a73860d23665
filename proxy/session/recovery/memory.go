package recovery

import (
	"time"

	"srsx/lb"
)

// Memory is the session's own state, which lasts from one snapshot to the next. The zero value is a new session.
type Memory struct {
	// MovedFrom is the generation of a lease that a move without an overlap has ended; 0: none.
	MovedFrom uint64

	bytes       int64     // of the session at the last sample
	mediaAt     time.Time // the last sample that found new bytes
	resumedAt   time.Time // when it last found an origin
	outage      *outage   // the last one; may be nil
	restart     *restart  // the last one; may be nil
	stranded    stranding
	publication publication
}

// outage is a run of searches for one origin, without media in between. They share a deadline.
type outage struct {
	origin      lb.OriginID
	bytes       int64 // of the session at the start
	deadline    time.Time
	unpublished bool // the stream has come back since, and has then ended
	givenUp     bool // a further search gets the whole timeout
	extended    bool // since the last media, at any origin
}

// restart is when the session first saw a new run of its origin.
type restart struct {
	run    lb.Incarnation
	seenAt time.Time
}

// stranding is the placement that has stranded a publisher, and when the publisher must follow it.
type stranding struct {
	generation uint64
	deadline   time.Time
}

// publication is what a player has seen of its stream.
type publication struct {
	generation uint64 // of the last placement that was published
	isOnAir    bool
	isFound    bool // the stream reached its origin without srsx
	// isRendition is set for a found stream on an origin that is being emptied. If a transcoder makes
	// the stream, it ends there and starts again at the origin that its source moves to.
	isRendition bool

	endedAt time.Time // zero before and while the stream is published
}

// Observe notes in the memory what has changed since the last snapshot. Call it before any decision.
// It only compares states, so it does not matter how many events the session has missed.
func (s *Snapshot) Observe() {
	m := s.Memory

	if s.Own.IsKnown && s.Own.hasRestarted() && (m.restart == nil || m.restart.run != s.Own.Current) {
		m.restart = &restart{s.Own.Current, s.Now}
	}

	if s.isStranded() && m.stranded.generation != s.Placement.Generation {
		m.stranded = stranding{s.Placement.Generation, s.Now.Add(reclaimTime)}
	}

	s.observePublication()
}

func (s *Snapshot) observePublication() {
	p := &s.Placement
	seen := &s.Memory.publication

	if p.Publishing {
		*seen = publication{generation: p.Generation, isOnAir: true, isFound: p.Found(), isRendition: p.Found() && s.Copies[0].Evacuating}
		return
	}

	if !seen.isOnAir {
		return
	}

	seen.isOnAir = false
	seen.endedAt = s.Now

	// A new placement only waits for its publisher. And before media flows again, the publisher may be on its way too.
	o := s.Memory.outage
	if o != nil && o.bytes != s.Bytes && p.Generation == seen.generation {
		o.unpublished = true
	}
}

// SampleMedia returns for how long the samples have found no new bytes. Call it every second.
func (m *Memory) SampleMedia(now time.Time, bytes int64) (idle time.Duration) {
	if m.bytes != bytes {
		m.bytes = bytes
		m.mediaAt = now
	}

	return now.Sub(m.mediaAt)
}

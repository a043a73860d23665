// Package suspect keeps failover from carrying a stream that crashes origins through the whole fleet.
//
// An origin that fails counts against each of its streams. After two failures, streams are kept apart,
// so that the third shows which one is the cause. That stream is then a suspect, and may use only the
// origins that it has already crashed.
//
// Every peer derives this from the log, so it outlives a leader and needs no format of its own. The counts
// are only in memory, so a peer that starts from a snapshot lacks the earlier failures.
package suspect

import (
	"slices"
	"sync"
	"time"

	"srsx/fsm"
	"srsx/lb"
)

const (
	// maxCrashes is how many origins one stream may cost.
	maxCrashes = 3
	// soon is the longest time from a stream's arrival to a failure that continues its series.
	soon = 2 * time.Minute
	// memory is how long a series lasts after its last failure.
	memory = 30 * time.Minute
)

// series is the origins that have failed under one stream.
type series struct {
	crashed   []*lb.Origin // each server once
	crashedAt time.Time    // the last time
	limit     int          // of crashed, which makes a suspect

	on        lb.OriginID // where it last arrived, or is about to
	arrivedAt time.Time   // zero: nowhere since the first failure
}

func (s *series) isSuspect() bool { return len(s.crashed) >= s.limit }

// hasCrashed knows a server by its address too, since a container may return with a new id.
func (s *series) hasCrashed(o *lb.Origin) bool {
	return slices.ContainsFunc(s.crashed, func(crashed *lb.Origin) bool {
		return o.ID == crashed.ID || o.Endpoints.HasSameRTMP(crashed.Endpoints)
	})
}

// Register holds the series of all streams. It is safe for concurrent use. Its times are those of the log.
type Register struct {
	policy func() *fsm.Policy

	mu       sync.Mutex // guards what follows
	series   map[lb.Stream]*series
	repeated map[lb.Stream]*series // those that have had more than one failure
	lost     map[lb.Stream][]lostFeed

	logTime   time.Time // of the last entry
	appliedAt time.Time // the same moment by this peer's clock
	sweptAt   time.Time
}

// NewRegister returns a register without suspects.
func NewRegister(policy func() *fsm.Policy) *Register {
	return &Register{
		policy: policy, series: make(map[lb.Stream]*series), repeated: make(map[lb.Stream]*series), lost: make(map[lb.Stream][]lostFeed),
	}
}

// newSeries allows one failure beyond a stream's copies, since the loss of a rack may take all of those.
func (r *Register) newSeries(stream lb.Stream) *series {
	return &series{limit: max(maxCrashes, r.policy().Copies(stream)+1)}
}

func (r *Register) ageLocked(t time.Time) time.Duration {
	return r.logTime.Add(time.Since(r.appliedAt)).Sub(t)
}

// currentLocked returns nil for a stream without a recent failure.
func (r *Register) currentLocked(stream lb.Stream) *series {
	s := r.series[stream]
	if s == nil || r.ageLocked(s.crashedAt) >= memory {
		return nil
	}

	return s
}

// Suspects returns the suspects, ordered by stream.
func (r *Register) Suspects() (all []lb.SuspectStream) {
	r.mu.Lock()
	defer r.mu.Unlock()

	for stream := range r.repeated {
		if s := r.currentLocked(stream); s != nil && s.isSuspect() {
			all = append(all, r.describeLocked(stream, s))
		}
	}

	slices.SortFunc(all, func(a, b lb.SuspectStream) int { return a.Stream.Compare(b.Stream) })

	return all
}

func (r *Register) describeLocked(stream lb.Stream, s *series) lb.SuspectStream {
	described := lb.SuspectStream{Stream: stream, ReleasedIn: memory - r.ageLocked(s.crashedAt)}
	for _, o := range s.crashed {
		described.Crashed = append(described.Crashed, o.Name())
	}

	return described
}

// IsSuspect reports whether a stream is kept to the origins that it has crashed.
func (r *Register) IsSuspect(stream lb.Stream) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	s := r.currentLocked(stream)

	return s != nil && s.isSuspect()
}

// Barred returns the origins that a stream must not get. A suspect gets only those that it has crashed.
// Another stream that has just lost two origins risks one more at a time, so its copies wait.
func (r *Register) Barred(state *fsm.State, stream lb.Stream) (barred []lb.OriginID) {
	r.mu.Lock()
	defer r.mu.Unlock()

	s := r.currentLocked(stream)
	if s == nil || (!s.isSuspect() && r.ageLocked(s.crashedAt) >= soon) {
		s = r.newSeries(stream)
	}

	lost := r.lostByLocked(stream)
	if len(s.crashed)+len(lost) < maxCrashes-1 {
		return nil
	}

	p, _ := state.Placement(stream)
	atRisk := 0
	for _, o := range state.Origins() {
		if s.hasCrashed(&o) {
			continue
		}

		hasHadIt := p.StateOn(o.ID) != lb.Absent || slices.Contains(lost, o.ID)
		if hasHadIt && o.State != lb.Down && !s.isSuspect() {
			atRisk++
		} else {
			barred = append(barred, o.ID)
		}
	}

	if mustWait := atRisk > 0 && len(s.crashed)+atRisk >= s.limit; s.isSuspect() || mustWait {
		return barred
	}

	return nil
}

// Confinement is [Register.Barred] for a planned move, which only a suspect is refused.
func (r *Register) Confinement(state *fsm.State, stream lb.Stream) (barred []lb.OriginID) {
	if !r.IsSuspect(stream) {
		return nil
	}

	return r.Barred(state, stream)
}

// Threats counts, for each origin, the streams that a stream should keep away from. Those are the suspects
// with a recent failure. After two failures of its own, they include the others with two.
func (r *Register) Threats(stream lb.Stream) (threats map[lb.OriginID]int) {
	r.mu.Lock()
	defer r.mu.Unlock()

	own := r.repeated[stream]
	for _, s := range r.repeated {
		matters := s.isSuspect() || own != nil
		if s == own || !matters || r.ageLocked(s.crashedAt) >= soon {
			continue
		}

		if threats == nil {
			threats = make(map[lb.OriginID]int)
		}

		threats[s.on]++
	}

	return threats
}

// Expect notes the origin that was chosen for a stream, so that the next choice in a batch sees it.
func (r *Register) Expect(stream lb.Stream, id lb.OriginID) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if s := r.series[stream]; s != nil {
		s.on = id
	}
}

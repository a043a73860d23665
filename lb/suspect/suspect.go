// Package suspect keeps one stream that crashes origins from keeping a fleet down.
//
// An origin that stops looks like one that crashes, so no failure proves anything. What counts is the harm: the
// fleet shrinks under one stream, or its origins fail again and again. That stream is then a suspect, and must
// pause. An origin that starts ends the pause, because it has no other streams to lose. So a rolling update
// makes no suspect, and a bad stream ends up alone on the one origin that it keeps crashing.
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
	// maxMissing is by how many origins the fleet may shrink under a stream before that pauses.
	maxMissing = 3
	// spareFailures is how many more failures are allowed while origins come back.
	spareFailures = 2
	// maxNamed bounds the origins that a series remembers.
	maxNamed = 8
	// probation is the time without a failure that ends a series. A pause does not count.
	probation = time.Minute

	shortPause = 10 * time.Second
	longPause  = 45 * time.Second
	// lastPause follows if a stream has cost one more origin after each of those, and none has come back.
	lastPause = 10 * time.Minute
)

// series is the origins that have failed under one stream.
type series struct {
	fleet    int          // origins that ran before the first failure
	limit    int          // maxMissing, or more for a stream with copies
	failures int          // so far
	crashed  []*lb.Origin // each server once, the latest last

	crashedAt   time.Time     // the last time
	pause       time.Duration // from then on; 0: the stream is no suspect
	waited      time.Duration // the longest pause that has passed without a failure
	isAnnounced bool

	on lb.OriginID // where it last arrived, or is about to
}

func (s *series) isSuspect() bool { return s.pause > 0 }

// pauseForLoss returns the pause of a stream under which the fleet has shrunk to some running origins, or 0.
func (s *series) pauseForLoss(running int) time.Duration {
	missing := min(s.failures, s.fleet-running)

	switch {
	case missing < s.limit, running == 0: // none is left to protect
		return 0
	case missing > s.limit+1 && s.waited >= longPause:
		return lastPause
	case missing > s.limit && s.waited > 0:
		return longPause
	default:
		return shortPause
	}
}

// keepsFailing reports whether a stream goes round among origins that fail and come back.
func (s *series) keepsFailing() bool {
	return s.failures >= s.limit+spareFailures && len(s.crashed) > 1
}

// setPauses sets the pauses of the streams of a failed origin. The cause was there at each failure, so only those
// with the longest series can be it. If they keep failing, half of them pause, and the next failure clears
// one of the halves.
func setPauses(blamed []*series, state *fsm.State) {
	running := countRunning(state.EachOrigin())
	most := slices.MaxFunc(blamed, func(a, b *series) int { return a.failures - b.failures }).failures

	var likely []*series
	for _, s := range blamed {
		if s.failures == most {
			likely = append(likely, s)
		} else {
			s.pause = 0
		}
	}

	isLastWay := running == 1 && state.Len() <= len(likely) // a pause would leave nothing on the air

	for i, s := range likely {
		pause := s.pauseForLoss(running)
		if isLastWay && s.waited == 0 {
			pause = 0
		}

		if s.keepsFailing() && (len(likely) == 1 || i%2 == most%2) {
			pause = max(pause, shortPause)
		}
		if s.keepsFailing() && len(likely) == 1 && s.isSuspect() {
			pause = max(pause, longPause)
		}

		s.pause = pause
	}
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

func (r *Register) ageLocked(t time.Time) time.Duration {
	return r.logTime.Add(time.Since(r.appliedAt)).Sub(t)
}

// currentLocked returns nil for a stream without a recent failure.
func (r *Register) currentLocked(stream lb.Stream) *series {
	s := r.series[stream]
	if s == nil || r.ageLocked(s.crashedAt) >= s.pause+probation {
		return nil
	}

	return s
}

// pausedLocked returns nil unless a stream is in its pause.
func (r *Register) pausedLocked(stream lb.Stream) *series {
	s := r.repeated[stream]
	if s == nil || r.ageLocked(s.crashedAt) >= s.pause {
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
	described := lb.SuspectStream{Stream: stream, ReleasedIn: max(s.pause-r.ageLocked(s.crashedAt), 0)}
	for _, o := range s.crashed {
		described.Crashed = append(described.Crashed, o.Name())
	}

	return described
}

// IsSuspect reports whether a stream is in its pause, or on probation after that.
func (r *Register) IsSuspect(stream lb.Stream) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	s := r.currentLocked(stream)

	return s != nil && s.isSuspect()
}

// Barred returns the origins that a stream must not get: during its pause, those that ran before its last failure.
// If none of them is left, the first that has started since takes their place.
func (r *Register) Barred(state *fsm.State, stream lb.Stream) (barred []lb.OriginID) {
	r.mu.Lock()
	defer r.mu.Unlock()

	s := r.pausedLocked(stream)
	if s == nil {
		return nil
	}

	var oldest *lb.Origin
	last := s.crashed[len(s.crashed)-1] // its successor may register before its failure is in the log

	for o := range state.EachOrigin() {
		if o.State != lb.Up {
			continue
		}

		if o.UpSince.Before(s.crashedAt) && !o.IsSameServer(last) {
			barred = append(barred, o.ID)
		}
		if oldest == nil || o.UpSince.Before(oldest.UpSince) {
			oldest = o
		}
	}

	if len(barred) == 0 && oldest != nil && s.pause < lastPause {
		return []lb.OriginID{oldest.ID}
	}

	return barred
}

// Threats counts, for each origin, the streams that a stream should keep away from. Those are the suspects.
// After two failures of its own, they include the others with two, so that the third shows the cause.
func (r *Register) Threats(stream lb.Stream) (threats map[lb.OriginID]int) {
	r.mu.Lock()
	defer r.mu.Unlock()

	own := r.repeated[stream]
	for _, s := range r.repeated {
		matters := s.isSuspect() || own != nil
		if s == own || !matters || r.ageLocked(s.crashedAt) >= probation {
			continue
		}

		if threats == nil {
			threats = make(map[lb.OriginID]int)
		}

		threats[s.on]++
		if s.isSuspect() {
			threats[s.on] += len(r.repeated) // it outweighs all others
		}
	}

	return threats
}

// OnTrial returns the suspects whose last failure was within 30 s, with their origins. Only these hold up the
// relief of a full origin, whose viewers wait no more than a minute for room.
func (r *Register) OnTrial() map[lb.Stream]lb.OriginID {
	r.mu.Lock()
	defer r.mu.Unlock()

	onTrial := make(map[lb.Stream]lb.OriginID)
	for stream, s := range r.repeated {
		if s.isSuspect() && r.ageLocked(s.crashedAt) < probation/2 {
			onTrial[stream] = s.on
		}
	}

	return onTrial
}

// Expect notes the origin that was chosen for a stream, so that the next choice in a batch sees it.
func (r *Register) Expect(stream lb.Stream, id lb.OriginID) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if s := r.series[stream]; s != nil {
		s.on = id
	}
}

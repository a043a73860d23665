package suspect

import (
	"iter"
	"maps"
	"slices"
	"time"

	"srsx/fsm"
	"srsx/lb"
)

// VerdictTime bounds the time from an origin's failure to its entry in the log.
const VerdictTime = 10 * time.Second

// lostFeed is an origin that a stream has left, and whose failure may not be in the log yet.
type lostFeed struct {
	origin lb.OriginID
	at     time.Time
}

// News is what one entry of the log has shown.
type News struct {
	Suspects []lb.SuspectStream // new ones
	Arrivals []lb.OriginID      // have got a stream from a failed origin
}

// Observe takes the results of each entry, with the states before and after it.
func (r *Register) Observe(before *fsm.Snapshot, after *fsm.State, results []fsm.Result) (news News) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.logTime = after.Now()
	r.appliedAt = time.Now()
	r.sweepLocked()

	for i := range results {
		for _, change := range results[i].Changes {
			if change.Stream.IsZero() {
				r.observeOriginLocked(before, after, change, &news)
			} else {
				r.observeStreamLocked(change, &news)
			}
		}
	}

	return news
}

func (r *Register) observeStreamLocked(change fsm.Change, news *News) {
	lostCopy := change.Kind == fsm.CopyDropped && change.Reason != fsm.ReasonMoved && lb.RefusalFrom(change.Reason) == nil
	if lostCopy || change.Reason == fsm.ReasonRestarted {
		r.lost[change.Stream] = append(slices.DeleteFunc(r.lost[change.Stream], r.isOverLocked), lostFeed{change.Origin, r.logTime})
		return
	}

	if change.Kind == fsm.Forgotten {
		r.releaseLocked(change.Stream)
		delete(r.lost, change.Stream)
		return
	}

	arrives := slices.Contains([]fsm.ChangeKind{fsm.Placed, fsm.Replaced, fsm.Moved, fsm.CopyJoining, fsm.Published}, change.Kind)
	if !arrives {
		return
	}

	s := r.currentLocked(change.Stream)
	if s != nil {
		s.on = change.Origin
	}

	if s != nil || len(r.lostByLocked(change.Stream)) > 0 {
		news.Arrivals = append(news.Arrivals, change.Origin)
	}
}

func (r *Register) isOverLocked(feed lostFeed) bool { return r.ageLocked(feed.at) > VerdictTime }

// lostByLocked returns the origins that a stream has lost within [VerdictTime]. It may name one twice.
func (r *Register) lostByLocked(stream lb.Stream) (origins []lb.OriginID) {
	for _, feed := range r.lost[stream] {
		if !r.isOverLocked(feed) {
			origins = append(origins, feed.origin)
		}
	}

	return origins
}

// forgetLostLocked keeps the failure of an origin's next process from counting against the streams of its last.
func (r *Register) forgetLostLocked(id lb.OriginID) {
	for stream, feeds := range r.lost {
		r.lost[stream] = slices.DeleteFunc(feeds, func(feed lostFeed) bool { return feed.origin == id })
		if len(r.lost[stream]) == 0 {
			delete(r.lost, stream)
		}
	}
}

func (r *Register) observeOriginLocked(before *fsm.Snapshot, after *fsm.State, change fsm.Change, news *News) {
	if change.Kind != fsm.OriginWentDown && change.Kind != fsm.OriginCameUp {
		return
	}

	was, known := before.Origin(change.Origin)
	is, _ := after.Origin(change.Origin)
	restarted := was.Incarnation != is.Incarnation
	if restarted {
		defer r.forgetLostLocked(change.Origin)
	}

	wentDown := change.Kind == fsm.OriginWentDown && !lb.DecodeVerdict(change.Reason).Has(lb.FaultAlreadyGone)
	isNewFailure := wentDown || (restarted && !r.hasFailedLocked(&was))
	crashed := known && was.State == lb.Up && isNewFailure
	if !crashed {
		return
	}

	streams := slices.DeleteFunc(r.streamsOfLocked(after, was.ID), func(stream lb.Stream) bool { return r.hasCountedLocked(stream, &was) })
	if len(streams) == 0 {
		return
	}

	fleet := countRunning(before.EachOrigin())
	blamed := make([]*series, len(streams))
	for i, stream := range streams {
		blamed[i] = r.blameLocked(stream, &was, fleet)
	}

	setPauses(blamed, after)

	for i, s := range blamed {
		if s.isSuspect() && !s.isAnnounced {
			s.isAnnounced = true
			news.Suspects = append(news.Suspects, r.describeLocked(streams[i], s))
		}
	}
}

func countRunning(origins iter.Seq[*lb.Origin]) (n int) {
	for o := range origins {
		if o.State != lb.Down {
			n++
		}
	}

	return n
}

// streamsOfLocked returns the streams that were on an origin when it failed.
func (r *Register) streamsOfLocked(state *fsm.State, id lb.OriginID) (streams []lb.Stream) {
	placements, _ := state.List(lb.ListQuery{Origin: id, Count: state.Len()})
	for p := range placements {
		if len(p.Holders) > 0 && !p.Found() {
			streams = append(streams, p.Stream)
		}
	}

	for stream := range r.lost {
		if slices.Contains(r.lostByLocked(stream), id) {
			streams = append(streams, stream)
		}
	}

	slices.SortFunc(streams, lb.Stream.Compare)

	return slices.Compact(streams)
}

// hasCountedLocked reports whether a process has failed under a stream before, as behind a switch that flaps.
// A static origin does not show its restarts.
func (r *Register) hasCountedLocked(stream lb.Stream, o *lb.Origin) bool {
	s := r.currentLocked(stream)

	return s != nil && !o.Static && slices.ContainsFunc(s.crashed, o.IsSameProcess)
}

// hasFailedLocked reports whether a process has failed under any stream. A probe may have taken its successor for
// it, and the streams that have come since then have seen no failure.
func (r *Register) hasFailedLocked(o *lb.Origin) bool {
	for stream := range r.series {
		if r.hasCountedLocked(stream, o) {
			return true
		}
	}

	return false
}

// blameLocked counts a failure against a stream. A new series allows one failure beyond the stream's copies,
// since the loss of a rack may take all of those.
func (r *Register) blameLocked(stream lb.Stream, o *lb.Origin, fleet int) *series {
	s := r.currentLocked(stream)
	if s == nil {
		r.releaseLocked(stream)
		s = &series{fleet: fleet, limit: max(maxMissing, r.policy().Copies(stream)+1)}
		r.series[stream] = s
	}

	if r.ageLocked(s.crashedAt) >= s.pause {
		s.waited = max(s.waited, s.pause)
	}

	others := slices.DeleteFunc(s.crashed, o.IsSameServer)
	s.crashed = slices.Concat(others[max(len(others)-maxNamed+1, 0):], []*lb.Origin{o})
	s.crashedAt = r.logTime
	s.failures++

	if s.failures > 1 {
		r.repeated[stream] = s
	}

	return s
}

func (r *Register) releaseLocked(stream lb.Stream) {
	delete(r.series, stream)
	delete(r.repeated, stream)
}

// sweepLocked drops what has expired.
func (r *Register) sweepLocked() {
	if r.logTime.Sub(r.sweptAt) < probation {
		return
	}

	r.sweptAt = r.logTime
	maps.DeleteFunc(r.lost, func(_ lb.Stream, feeds []lostFeed) bool { return r.isOverLocked(feeds[len(feeds)-1]) })

	for stream := range r.series {
		if r.currentLocked(stream) == nil {
			r.releaseLocked(stream)
		}
	}
}

package routing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/session/sessions"
)

// A peer that works alone may miss a lock, a rule, or the end of a show; see [lb.ErrAlone].

const (
	// watchInterval is less than the shortest time alone.
	watchInterval   = 50 * time.Millisecond
	recheckInterval = 500 * time.Millisecond
	// noticeTime is the most that a peer needs to notice the loss of the log.
	noticeTime = 15 * time.Second
	// settleTime is how long the checks go on when the log is back. Its rules are put in force in the background.
	settleTime = 5 * time.Second
)

var errHookMissed = fmt.Errorf("%w: a hook was added while this peer worked alone", proxy.ErrForbidden)

// rejoinJob checks the clients again that this peer has admitted alone.
func (r *Router) rejoinJob() jobs.Job {
	var first, last time.Time // of the time without the log
	var rulesChanged func() bool

	review := func(context.Context) {
		err := r.Decisive()
		if first.IsZero() && errors.Is(err, lb.ErrAlone) {
			first = time.Now()
			rulesChanged = r.config.Access.WatchRules()
			r.aloneSince.Store(new(first))
		}

		if err != nil || first.IsZero() {
			last = time.Now()
			return
		}

		r.recheckSince(first.Add(-noticeTime), rulesChanged) //nolint:contextcheck // it waits a second at most
		if time.Since(last) > settleTime {
			first = time.Time{}
			r.aloneSince.Store(nil)
		}
	}

	next := func() time.Duration {
		if first.IsZero() {
			return watchInterval
		}

		return recheckInterval
	}

	return jobs.Job{Name: "sessions.rejoin", Next: next, Do: jobs.Func(review)}
}

// recheckSince ends the newer sessions that would not be admitted now. HLS checks each response instead. Unlike a
// renewal it calls no hook, which would spend a viewer's token, or report the end of a running stream.
func (r *Router) recheckSince(start time.Time, rulesChanged func() bool) {
	for _, e := range r.All() {
		req := e.Request
		held := e.Grant()

		_, isMirror := e.Owner.(*Mirror) // the old process may have been alone for longer
		isClient := !req.Kind.IsPolled() && !e.IsPull() && !isOfChannel(&req)
		hasOnlyExpired := !held.Until.IsZero() && time.Now().After(held.Until) && !rulesChanged() // revokeJob sees to its key
		if !isClient || hasOnlyExpired || (e.Started.Before(start) && !isMirror) {
			continue
		}

		req.KeyID = cmp.Or(req.KeyID, held.KeyID)
		_, hooksDecide, err := r.ExplainAccess(req)
		if hooksDecide && rulesChanged() && (held.By == proxy.ByDefault || held.By == proxy.ByRule) {
			err = errHookMissed
		}

		if err != nil {
			r.End(e.ID, err)
		}
	}
}

// mayHaveMissedEnd reports whether only an old log says that a stream is published. Its next encoder begins a new show.
func (r *Router) mayHaveMissedEnd(stream lb.Stream, patience time.Duration) bool {
	since := r.aloneSince.Load()

	return since != nil && time.Since(*since) > patience && errors.Is(r.Decisive(), lb.ErrAlone) && !r.hasEncoder(stream)
}

// hasEncoder reports whether the publisher of a stream is at this peer, or has its grace here.
func (r *Router) hasEncoder(stream lb.Stream) bool {
	r.graces.mu.Lock()
	hasGrace := r.graces.byStream[stream] != nil
	r.graces.mu.Unlock()

	return hasGrace || sessions.PublishersAmong(r.OfStream(stream)).Any()
}

// leavesItsShow reports whether a guest of a show that began alone would follow next to another peer's encoder. Both sides
// of a partition may have begun a show, and the log keeps only one identity for them.
func (s *session) leavesItsShow(next *lb.Lease) bool {
	old, _ := s.Lease()
	isGuest := !s.Request.Publish && s.Permit().Show() != ""

	return isGuest && old.Placement.Alone && next.Origin.ID != old.Origin.ID && !s.router.hasEncoder(s.Request.Stream)
}

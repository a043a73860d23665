package routing

import (
	"errors"
	"fmt"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/outcome"
	"srsx/proxy/session/sessions"
)

func (r *Router) noteRefusal(req proxy.Request, err error) {
	isPublished := r.isPublished(req.Stream)
	req.Stream = r.config.Access.RedactStream(req.Stream)
	r.config.Outcomes.NoteRefusal(outcome.Attempt{Request: &req, Err: err, IsPublished: isPublished})
}

// noteOutcome records the end of a session, for srsx status and for the report of a drain.
func (r *Router) noteOutcome(e *sessions.Entry, used proxy.Usage, err error) {
	if errors.Is(err, proxy.ErrLoginNeeded) {
		return
	}

	cause := err
	if e.IsTurnedAway(err) { // unlike a new client, it has no wrong key
		cause = fmt.Errorf("%w, and at the next one: %w", proxy.ErrOriginLost, err)
	}

	isPublished := r.isPublished(e.Request.Stream)
	isFailure := r.config.Outcomes.NoteEnd(outcome.Attempt{
		Request: &e.Request, Err: cause, IsPublished: isPublished, HadMedia: e.Bytes() > 0, Lasted: used.Duration,
	})

	lease, _ := e.Lease()
	hasShowEnded := !e.Request.Publish && lease.Placement.Publishing && !isPublished
	isEndedByDrain := errors.Is(err, proxy.ErrMoved) || errors.Is(err, proxy.ErrDrained) // its encoder may be cut first
	if isFailure || isEndedByDrain || !hasShowEnded {
		r.NoteEnd(e, err)
	}
}

// NoteFailure implements [proxy.Session].
func (s *session) NoteFailure(err error) {
	if !s.IsViewer() { // an edge counts its own viewers
		return
	}

	isPublished := s.router.isPublished(s.Request.Stream)
	s.router.config.Outcomes.NoteEnd(outcome.Attempt{Request: &s.Request, Err: err, IsPublished: isPublished})
}

// warnNotTaken blames an origin only if the encoder is still there a moment later. The end of a show also ends
// its connection to a further origin.
func (s *session) warnNotTaken(origin lb.Origin, cause error) {
	time.AfterFunc(time.Second, func() {
		if s.ctx.Err() != nil {
			return
		}

		s.connector.config.Log.Warn("origin did not take a moved or copied stream",
			"origin_name", origin.Name(), "origin", origin.ID, "stream", s.Request.Stream, "reason", cause,
			"next", "read that origin's log: it must accept the encoder's password, token and codecs")
	})
}

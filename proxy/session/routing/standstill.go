package routing

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/session/sessions"
)

// A peer that stands still, as after SIGSTOP, cannot see when its encoders leave. If it counted their grace or break from
// its waking, a show that ended long ago would go on with the next one's media. So a long standstill counts as a crash:
// the encoders of guarded streams are disconnected without a grace, and their breaks count from its start.

var errStoodStill = fmt.Errorf("this peer has stood still for too long to continue a guarded show%.0w", proxy.ErrKicked)

// standstills notices when the process has not run for longStandstill. It is safe for concurrent use.
type standstills struct {
	mu           sync.Mutex
	awakeAt      time.Time // zero while the job does not run
	began, ended time.Time // of the last one; zero if there was none
}

func (s *standstills) job() jobs.Job {
	beat := func(context.Context) {
		s.last()
		s.setAwake(time.Now())
	}

	return jobs.Job{Name: "sessions.standstills", AtStart: true, Every: reviewInterval, Do: jobs.Func(beat)}
}

func (s *standstills) setAwake(at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.awakeAt = at
}

// last also notices a standstill that has only just ended, because the caller may wake before the job.
func (s *standstills) last() (began, ended time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if now := time.Now(); !s.awakeAt.IsZero() && now.Sub(s.awakeAt) > longStandstill {
		s.began = s.awakeAt
		s.ended = now
		s.awakeAt = now
	}

	return s.began, s.ended
}

// recent returns the start of a standstill that has ended within noticeTime. Until then, the log may name an encoder that has gone.
func (s *standstills) recent() (began time.Time, isRecent bool) {
	began, ended := s.last()

	return began, time.Since(ended) < noticeTime
}

// hasStoodStill reports whether this is a guarded encoder from before a standstill.
func (r *route) hasStoodStill() bool {
	if r.Started.IsZero() || !r.feedsGuardedShow() { // a session starts when it is placed
		return false
	}

	began, _ := r.connector.standstills.last()

	return r.Started.Before(began.Add(longStandstill))
}

// noteShowEnd starts the break of a show, whose encoder this peer has missed at some time.
func (r *Router) noteShowEnd(ctx context.Context, stream lb.Stream, missedAt time.Time) {
	if began, isRecent := r.standstills.recent(); isRecent && began.Before(missedAt) {
		missedAt = began
	}

	r.config.Shows.End(ctx, stream, missedAt)
}

// mayHaveSleptThroughEnd reports whether a stream may be published only because this peer has stood still.
func (r *Router) mayHaveSleptThroughEnd(ctx context.Context, stream lb.Stream) bool {
	if _, isRecent := r.standstills.recent(); !isRecent || !r.config.Shows.IsGuarded(stream) {
		return false
	}

	isOnAir := func(e *sessions.Entry) bool { return e.Request.Publish && checkEncoder(e) == nil }

	return !slices.ContainsFunc(r.OfStream(stream), isOnAir) && !r.hasEncoderElsewhere(ctx, stream)
}

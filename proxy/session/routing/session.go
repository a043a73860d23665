package routing

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/trace"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/gate"
	"srsx/proxy/origin/health"
	"srsx/proxy/session/follow"
	"srsx/proxy/session/recovery"
)

// session implements [proxy.Session].
type session struct {
	route
	ctx       context.Context //nolint:containedctx // returned by Context
	router    *Router
	client    gate.Client
	contested bool // a publisher that found its stream published
	end       sync.Once
	counted   atomic.Bool   // Count has been called
	dialled   atomic.Bool   // the session connects to origins itself
	leaseMu   jobs.LongLock // held to change the lease: a session may have several connections

	// Only the monitor uses these; see sample.
	sampledAt           lb.OriginID
	acceptAge           time.Duration // at which that origin has accepted a publisher
	pause, longestPause time.Duration // without media

	reclaiming atomic.Bool // see startReclaim

	// Guarded by route.mu.
	changed   func() // see Watch
	unsettled bool   // see announce
}

func (s *session) Context() context.Context { return s.ctx }

func (s *session) Count(in, out int64) {
	before := s.Bytes()
	if before == 0 {
		s.noteFirstByte()
	}
	if before < gate.MinMediaBytes && before+out >= gate.MinMediaBytes {
		s.client.NoteMedia()
	}

	s.Entry.Count(in, out)
}

func (s *session) noteFirstByte() {
	noted := s.counted.Swap(true)
	if noted {
		return
	}
	trace.SpanFromContext(s.ctx).AddEvent("first byte")
	if !s.Request.Shared {
		s.note(s.Origin(), health.Event{Kind: health.Served})
	}
	s.watchOrigin(context.Background())
}

// watchOrigin starts the health checks of the session's origin at once. Without them, a quick restart would
// look as if the origin had closed the session on purpose.
func (s *session) watchOrigin(ctx context.Context) {
	reachesOrigin := s.Request.Publish || s.dialled.Load()
	if reachesOrigin && s.connector.config.CheckInterval > 0 {
		s.connector.health.StartWatching(ctx, new(s.Origin()))
	}
}

// EndCause implements sessions.Owner.
func (s *session) EndCause() error { return context.Cause(s.ctx) }

// bounded limits ctx to the place timeout and the session's lifetime.
func (s *session) bounded(ctx context.Context) (context.Context, context.CancelFunc) {
	own := ctx == s.ctx
	ctx, cancel := context.WithTimeout(ctx, s.connector.config.PlaceTimeout)
	if own {
		return ctx, cancel
	}
	stop := context.AfterFunc(s.ctx, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

func (s *session) Unreachable(ctx context.Context, failed lb.Origin, cause error) error {
	if lb.IsOwnFault(cause) {
		return s.connector.outOfDescriptors(ctx, cause)
	}

	ctx, cancel := s.bounded(ctx)
	defer cancel()
	if op, ok := errors.AsType[*net.OpError](cause); !ok || op.Op != "dial" {
		s.noteFailure(failed, cause)
	}

	err := follow.Drive(ctx, &recoverer{session: s, from: failed, machine: recovery.Machine{State: recovery.Unreached, Cause: cause}})
	if err != nil {
		return err
	}

	return s.ConfirmShow(ctx)
}

func (s *session) End(err error) {
	s.end.Do(func() {
		used := s.usage(err)
		if cause := s.EndCause(); cause != nil && !errors.Is(cause, context.Canceled) {
			err = cause // this peer ended the session, and err is only the symptom
		}
		s.Cancel(context.Canceled)
		s.leaseMu.Lock() // a Dial in progress may still change the lease
		lease, held := s.Lease()
		if held {
			s.completeMove(lease, err)
		}
		if held && s.deservesGrace(err) {
			s.router.startGrace(lease, s.Credentials)
		}
		if s.Request.Publish {
			s.client.NoteStop(s.ctx, err)
		}
		s.release()
		s.leaseMu.Unlock()
		if held && !errors.Is(err, proxy.ErrLoginNeeded) {
			s.noteEnd(lease.Origin, err)
		}
		s.router.finish(s, used, err)
	})
}

package routing

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/trace"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/tracing"
)

var errStillUp = errors.New("origin not declared down")

// session implements [proxy.Session].
type session struct {
	route
	ctx       context.Context //nolint:containedctx // returned by Context
	router    *Router
	hooked    hookedStreams
	contested bool // a publisher that found its stream published
	end       sync.Once
	counted   atomic.Bool // Count has been called
	leaseMu   longLock    // held to change the lease: a session may have several connections
	dialled   atomic.Bool // the session connects to origins itself
	progress  progress

	reclaiming atomic.Bool // see reclaimIfStranded

	// Guarded by route.mu.
	changed     func()  // see Watch
	unsettled   bool    // at the last Notify the session's origin was not its only target
	outage      *outage // the last one; may be nil
	publication publication
	originUpAt  time.Time // when one of its origins last came up, by this peer's clock
}

// longLock is a mutex that may be held during a request to the leader. It is a channel of capacity 1, because
// a wait for a sync.Mutex stops the fake clock of the simulation.
type longLock chan struct{}

func (l longLock) Lock()   { l <- struct{}{} }
func (l longLock) Unlock() { <-l }

func (s *session) Context() context.Context { return s.ctx }

func (s *session) Granted() proxy.Grant { return s.Grant }

func (s *session) Count(in, out int64) {
	if s.Bytes() == 0 {
		s.noteFirstByte()
	}
	s.Entry.Count(in, out)
}

func (s *session) noteFirstByte() {
	noted := s.counted.Swap(true)
	if noted {
		return
	}
	trace.SpanFromContext(s.ctx).AddEvent("first byte")
	if port, ok := portOf(s.Origin().ID, s.Request.Protocol); ok {
		s.connector.outliers.succeeded(port)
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

func (s *session) Dial(ctx context.Context) (net.Conn, error) {
	ctx, cancel := s.bounded(tracing.WithSession(ctx, s))
	defer cancel()
	s.dialled.Store(true)
	s.leaveOutlier(ctx)
	for {
		origin := s.Origin()
		began := time.Now()
		done := tracing.Step(ctx, "dial")
		conn, err := s.dial(ctx, origin)
		done(err)
		if err == nil {
			return conn, nil
		}
		if cause := s.endCause(); cause != nil {
			return nil, cause
		}
		// Other origins have used up the client's time, which says nothing about this one.
		cutShort := errors.Is(err, context.DeadlineExceeded) && ctx.Err() != nil && time.Since(began) < s.connector.config.dialTimeout()/3
		if !errors.Is(err, proxy.ErrUnreachable) || errors.Is(ctx.Err(), context.Canceled) || cutShort {
			return nil, err
		}
		wait, stop := context.WithTimeout(ctx, redialInterval)
		err = s.reroute(ctx, wait, origin, err)
		stop()
		// An origin that is still up may be restarting, so redial it while there is time.
		redial := errors.Is(err, errStillUp) && ctx.Err() == nil
		if err != nil && !redial {
			return nil, err
		}
	}
}

// dial connects to an origin, and prepares that for the session's request.
func (s *session) dial(ctx context.Context, origin lb.Origin) (net.Conn, error) {
	err := s.takeSeat(ctx, origin)
	if err != nil {
		return nil, err
	}

	conn, err := s.connector.dialOrigin(ctx, origin, s.Request.Protocol)
	if prepare := s.connector.config.BeforeRequest; err == nil && prepare != nil {
		prepare(ctx, origin, s.Request)
	}
	return conn, err
}

func (s *session) endCause() error { return context.Cause(s.ctx) }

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

func (s *session) Unreachable(ctx context.Context, cause error) error {
	ctx, cancel := s.bounded(ctx)
	defer cancel()
	failed := s.Origin()
	if op, ok := errors.AsType[*net.OpError](cause); !ok || op.Op != "dial" {
		s.noteFailure(failed, cause)
	}
	wait, stop := context.WithTimeout(ctx, redialInterval)
	defer stop()
	err := s.reroute(ctx, wait, failed, cause)
	if errors.Is(err, errStillUp) { // other sessions use the placement, so wait for the balancer
		err = s.reroute(ctx, ctx, failed, cause)
	}
	return err
}

// reroute returns nil once the session has an origin other than failed. ctx bounds the whole call,
// and wait bounds the time for the balancer to declare the origin down.
func (s *session) reroute(ctx, wait context.Context, failed lb.Origin, cause error) error {
	swept := s.connector.suspect(failed, s.Request.Protocol, cause) //nolint:contextcheck // sessions share a sweep
	unreachable := fmt.Errorf("%w: %w", proxy.ErrUnreachable, cause)
	if s.Bytes() > 0 && !s.Request.Movable {
		return unreachable
	}
	s.leaseMu.Lock()
	defer s.leaseMu.Unlock()
	if !s.isOn(failed) {
		return nil // another connection of this session has rerouted it
	}
	err := s.changeOrigin(ctx, wait, failed.ID, swept)
	if err != nil {
		return fmt.Errorf("%w: %w", err, unreachable)
	}
	if s.isOn(failed) {
		return unreachable
	}
	return nil
}

// changeOrigin takes a copy, or else a new placement. The caller holds leaseMu, and must check
// afterwards which origin the session has.
func (s *session) changeOrigin(ctx, wait context.Context, failed lb.OriginID, swept <-chan struct{}) error {
	lease, _ := s.Lease()
	if spreads(&s.Request) {
		switched := s.switchToCopy(failed)
		if switched {
			return nil
		}
	}
	if lease.Created && s.Bytes() == 0 {
		awaitSweep(ctx, swept)
		return s.replace(ctx, lease)
	}
	failedOver := s.connector.awaitFailover(wait, lease)
	if failedOver {
		return s.reacquire(ctx)
	}
	if s.Request.Publish {
		awaitSweep(ctx, swept)
	}
	displaced := s.displace(ctx)
	if displaced {
		return s.reacquire(ctx)
	}
	if ctx.Err() == nil {
		return errStillUp
	}
	return nil
}

func (s *session) isOn(o lb.Origin) bool { return s.Origin().IsSameProcess(&o) }

// replace abandons the placement that this session created and acquires another. If other
// sessions use the placement by now, it stays, and replace returns errStillUp.
func (s *session) replace(ctx context.Context, lease lb.Lease) error {
	abandoned := lease
	abandoned.Created = false
	s.SetLease(abandoned, false)
	err := s.connector.Balancer().Abandon(ctx, lease)
	if err != nil {
		return fmt.Errorf("abandon placement: %w", err)
	}
	err = s.reacquire(ctx)
	if err != nil {
		return err
	}
	if s.Origin().ID == lease.Origin.ID {
		return errStillUp
	}
	return nil
}

// reacquire gets the new lease before it releases the old one, so that the stream stays held.
func (s *session) reacquire(ctx context.Context) error {
	lease, err := s.connector.acquire(ctx, s.Request)
	if err != nil {
		return err
	}
	old, held := s.Lease()
	s.SetLease(lease, true)
	if held {
		s.connector.Balancer().Release(old)
	}
	if !s.Request.Movable { // the others follow the newer placement
		s.endIfMoved()
	}
	return s.takeOwnSeat(ctx)
}

// endIfMoved catches a move whose event passed before the lease was visible in the table.
func (s *session) endIfMoved() {
	lease, held := s.Lease()
	now, _, placed := s.connector.Balancer().Lookup(s.Request.Stream)
	if held && placed && now.Generation > lease.Placement.Generation && !covers(&now, &lease) {
		s.endIfDisplaced(lb.Event{Kind: lb.StreamMoved, From: lease.Origin.ID, Generation: now.Generation - 1})
	}
}

func (s *session) End(err error) {
	s.end.Do(func() {
		used := s.usage(err)
		if cause := s.endCause(); cause != nil && !errors.Is(cause, context.Canceled) {
			err = cause // this peer ended the session, and err is only the symptom
		}
		s.Cancel(context.Canceled)
		s.leaseMu.Lock() // a Dial in progress may still change the lease
		lease, held := s.Lease()
		if held && s.deservesGrace(err) {
			s.router.startGrace(lease, s.Credentials)
		}
		s.release()
		s.leaseMu.Unlock()
		if held && s.Bytes() == 0 && isNoAnswer(err) {
			s.noteFailure(lease.Origin, err)
		}
		s.router.finish(s, used, err)
	})
}

// isNoAnswer reports whether a session that has had no media ends because its origin kept silent. The
// silence of a client has errors of its own.
func isNoAnswer(err error) bool {
	if refusal, ok := errors.AsType[proxy.Refusal](err); ok {
		return refusal.Reason == proxy.NoAnswer || refusal.Status == http.StatusGatewayTimeout
	}
	return proxy.ReasonClass(err) == "timeout"
}

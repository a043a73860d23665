package routing

import (
	"cmp"
	"context"
	"errors"
	"time"

	"golang.org/x/sync/singleflight"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/origin/health"
	"srsx/proxy/session/follow"
	"srsx/proxy/session/recovery"
)

var errBroken = errors.New("its connections broke")

func (s *session) Recover(ctx context.Context, from lb.Origin, cause error) error {
	if ended := s.EndCause(); ended != nil {
		return ended
	}

	s.IsUndecided.Store(false)

	ctx, cancel := s.bounded(ctx)
	defer cancel()

	if s.Request.Protocol == lb.SRT && errors.Is(cause, proxy.ErrUnreachable) { // it does not dial through the session
		s.note(from, health.Event{Kind: health.Unreached, Err: cause})
	}

	if errors.Is(cause, lb.ErrPassphrase) && s.troubleAt(from) != health.RefusedStream {
		s.noteEncoder(from, health.Refused)
		s.warnNotTaken(from, lb.ErrPassphrase)
	}

	r := &recoverer{session: s, from: from, machine: recovery.Machine{State: recovery.Lost, Cause: cause}}
	err := follow.Drive(ctx, r)
	if r.machine.State == recovery.Closed {
		if errors.Is(cause, proxy.ErrRefused) || time.Since(s.Started) < acceptTime { // some origins accept first, and then close
			s.noteEncoder(from, health.Refused)
		}

		return err
	}

	if err == nil {
		s.watchOrigin(ctx)
	}

	return cmp.Or(s.EndCause(), err)
}

func (s *session) AwaitPublisher(ended func()) (stop func()) {
	ctx, cancel := context.WithCancel(s.ctx)

	go func() {
		defer cancel()

		s.runState(ctx, recovery.Awaiting)
		if ctx.Err() == nil {
			ended()
		}
	}()

	return cancel
}

// runState runs a recovery that has lost no origin, and whose result says nothing.
func (s *session) runState(ctx context.Context, state recovery.State) {
	_ = follow.Drive(ctx, &recoverer{session: s, machine: recovery.Machine{State: state}})
}

// recoverer does the I/O of one recovery of a session. It implements [follow.Recovery].
type recoverer struct {
	*session
	machine recovery.Machine
	from    lb.Origin

	checked      <-chan struct{}            // closed after the pending health check; may be nil
	swept        <-chan singleflight.Result // may be nil
	rivalSilence time.Duration
}

func (r *recoverer) Decide(ctx context.Context, result error) (actions []recovery.Action) {
	r.look(func(s *recovery.Snapshot) {
		s.Canceled = ctx.Err() != nil
		s.From = r.describe(r.from)
		s.RivalSilence = r.rivalSilence
		actions = r.machine.Next(s, result)
	})

	return actions
}

func (r *recoverer) Do(ctx context.Context, a recovery.Action) error {
	switch a.Kind {
	case recovery.Check:
		return r.check(ctx)
	case recovery.CheckLine:
		return r.checkLine(ctx)
	case recovery.FindPublisher:
		return r.router.findPublisher(ctx, r.Request.Stream, a.Time)
	case recovery.AskLeader:
		return r.confirmUnpublished(ctx)
	case recovery.UseCopy:
		r.SetOrigin(a.Origin)
		return r.takeOwnSeat(ctx)
	case recovery.Acquire:
		return r.changeLease(ctx, r.reacquire)
	case recovery.Abandon:
		return r.changeLease(ctx, r.whileOnOrigin(r.abandon))
	case recovery.Displace:
		return r.changeLease(ctx, r.whileOnOrigin(r.displace))
	case recovery.Reclaim:
		return r.changeLease(ctx, r.reclaim)
	default:
		r.doWithoutResult(ctx, a)
		return nil
	}
}

//nolint:contextcheck // sessions share a sweep, and End has the session's context
func (r *recoverer) doWithoutResult(ctx context.Context, a recovery.Action) {
	switch a.Kind {
	case recovery.Suspect:
		r.connector.Balancer().Suspect(r.from.ID, errBroken)
	case recovery.Eject:
		r.swept = r.noteUnreached(r.from, r.machine.Cause)
	case recovery.AwaitSweep:
		r.awaitSweep(ctx)
	case recovery.CountFailure:
		r.noteFailure(r.from, r.machine.Cause)
	case recovery.EndFeed:
		lease, _ := r.Lease()
		r.connector.Balancer().FeedEnded(lease, r.from.ID, proxy.ErrOriginLost)
	case recovery.CountFailover:
		r.record(failover, r.from)
	case recovery.CountMove:
		r.record(planned, r.from)
	case recovery.Evict:
		r.rivalSilence = r.evictSilent(ctx)
	case recovery.EndSession:
		r.End(a.Err)
	default:
		panic("routing: unknown action " + a.Kind)
	}
}

func (r *recoverer) awaitSweep(ctx context.Context) {
	if r.swept == nil {
		return
	}

	select {
	case <-r.swept:
		r.swept = nil
	case <-ctx.Done():
	}
}

// whileOnOrigin skips a change if another connection of the session has already left the lost origin.
func (r *recoverer) whileOnOrigin(change leaseChange) leaseChange {
	return func(ctx context.Context) error {
		if !r.Origin().IsSameProcess(&r.from) {
			return nil
		}

		return change(ctx)
	}
}

func (r *recoverer) check(ctx context.Context) error {
	if r.checked == nil {
		r.checked = r.connector.health.Ping(ctx, &r.from)
	}

	select {
	case <-ctx.Done():
		return recovery.ErrPending
	case <-r.checked:
		r.checked = nil
	}

	if r.describe(r.from).IsFailing {
		return recovery.ErrFailing
	}

	return nil
}

func (r *recoverer) checkLine(ctx context.Context) error {
	all := r.connector.Balancer().Origins()
	others := make([]lb.Origin, len(all))
	for i := range all {
		others[i] = all[i].Origin
	}

	return r.connector.line.Check(ctx, r.from, others)
}

package edge

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/permits"
	"srsx/proxy/panics"
	"srsx/proxy/session/follow"
	"srsx/proxy/session/recovery"
)

var (
	// errNoViewers is a plain cancellation to the router, which counts any other cause as a failure.
	errNoViewers       = fmt.Errorf("last viewer has left: %w", context.Canceled)
	errFailoverTimeout = errors.New("stream did not come back after upstream was lost")
)

// run fetches the stream, and returns why it has ended.
func (p *pull[S]) run(ctx context.Context) error {
	err := panics.Call(func() error { return follow.Drive(ctx, p) })

	if p.accepted && !p.hasMedia.Load() && errors.Is(err, proxy.ErrRefused) {
		p.pulls.cacheRefusal(p.req, err, time.Since(p.started))
	}

	return err
}

func (p *pull[S]) Decide(_ context.Context, result error) []recovery.Action {
	lost, _ := errors.AsType[lostError](result)

	p.last.Now = time.Now()
	p.last.HadMedia = p.hasMedia.Load()
	p.last.Err = result
	p.last.WentSilent = errors.Is(result, ErrSilent)
	p.last.LostAt = lost.since

	return p.plan.Next(&p.last)
}

// Do carries out [recovery.Fetch].
func (p *pull[S]) Do(ctx context.Context, a recovery.Action) error {
	p.last = recovery.Fetched{}

	final, err := p.fetch(ctx, a.Time)
	p.last.IsFinal = final || !p.accepted

	return err
}

// fetch runs one upstream session. final means that there is no point in a retry.
func (p *pull[S]) fetch(ctx context.Context, mediaDue time.Time) (final bool, err error) {
	if ctx.Err() != nil {
		return true, context.Cause(ctx)
	}

	session, err := p.pulls.config.Opener.Open(ctx, proxy.Request{
		Stream: p.req.Stream, Protocol: p.pulls.config.Protocol, Kind: proxy.KindPull, Client: p.req.payer, Permit: permits.Pull(p.req.Stream),
		Written: p.req.written(), Movable: p.pulls.config.movable,
	})
	if err != nil {
		return false, err
	}
	defer panics.Unwind(session.End)

	ctx, cancel := context.WithCancelCause(session.Context())
	defer cancel(nil)
	err = p.receive(ctx, cancel, session, mediaDue) //nolint:contextcheck // the session's comes from ctx
	if ctx.Err() == nil {
		session.End(err)
		return errors.Is(err, io.EOF) || errors.Is(err, panics.ErrPanic), err
	}

	err = context.Cause(ctx) //nolint:contextcheck // as above
	if errors.Is(err, errNoViewers) {
		session.End(nil)
		return true, err
	}
	session.End(err)
	return !hasMoved(err), err
}

// hasMoved reports whether another origin may now have the stream.
func hasMoved(end error) bool {
	return errors.Is(end, proxy.ErrMoved) || errors.Is(end, proxy.ErrDrained) || errors.Is(end, proxy.ErrRemoved) ||
		errors.Is(end, proxy.ErrOriginLost)
}

// receive runs [Stream.Fetch]. It cancels a failover that brings no media in time.
func (p *pull[S]) receive(ctx context.Context, cancel context.CancelCauseFunc, session proxy.Session, mediaDue time.Time) error {
	stopTimer := func() bool { return true }
	if !mediaDue.IsZero() {
		stopTimer = time.AfterFunc(max(time.Until(mediaDue), minMediaWait), func() { cancel(errFailoverTimeout) }).Stop
	}
	defer stopTimer()

	req := p.req
	req.Query = access.PullQuery(session, req.Query)
	err := p.stream.Fetch(ctx, session, req, Progress{
		Accepted: func() {
			if !p.accepted {
				p.accepted = true
				close(p.answered)
			}
		},
		FirstMedia: func() {
			stopTimer()
			p.last.BroughtMedia = true
			if !p.hasMedia.Load() {
				p.firstMediaAt = time.Now()
				p.hasMedia.Store(true)
				close(p.flowing)
			}
		},
	})

	if !p.accepted && ctx.Err() == nil {
		p.pulls.cacheRefusal(p.req, err, time.Since(p.started))
	}
	return err
}

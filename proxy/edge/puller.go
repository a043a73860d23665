package edge

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/panics"
	"srsx/proxy/session/access"
)

var (
	// errNoViewers is a plain cancellation to the router, which counts any other cause as a failure.
	errNoViewers       = fmt.Errorf("last viewer has left: %w", context.Canceled)
	errFailoverTimeout = errors.New("stream did not come back after upstream was lost")
)

// InterruptedError means that a session has ended, and that a new one may continue its stream. It does not
// unwrap, because its cause is not the end of the stream.
type InterruptedError struct {
	Cause      error
	RetryAfter time.Duration // zero or less: at once
}

func (e InterruptedError) Error() string { return e.Cause.Error() }

// puller runs the upstream sessions of one stream, one for each call of attempt.
//
// It chooses no origin: package failover does that within a session. But a session also ends where a
// player would have to connect again: a healthy origin or a peer has closed it, or its protocol cannot follow
// a move. The puller is that player for all its viewers.
type puller struct {
	config    *PullConfig
	req       Request // of the first viewer
	into      Stream
	onRefused func(Request, error)
	started   time.Time

	hasMedia atomic.Bool   // media has arrived
	answered chan struct{} // closed when upstream first accepts, or by a pull that ends before that
	flowing  chan struct{} // closed with hasMedia

	// Used by one attempt at a time.
	accepted bool
	refusals int       // in a row
	lostAt   time.Time // when upstream was lost; zero while media flows
	backoff  jobs.Backoff
}

func (p *Pulls[S]) newPuller(req Request, into Stream) *puller {
	return &puller{
		config: &p.config, req: req, into: into, onRefused: p.cacheRefusal, started: time.Now(),
		answered: make(chan struct{}), flowing: make(chan struct{}),
		backoff: jobs.Backoff{Min: minBackoff, Max: maxBackoff},
	}
}

// attempt runs one session. Any error but an [InterruptedError] is the end of the stream.
func (p *puller) attempt(ctx context.Context) error {
	began := time.Now()
	final, err := p.fetch(ctx)
	if final || !p.accepted {
		return err
	}

	if p.isRefused(err) {
		p.onRefused(p.req, err)
		return err
	}
	if errors.Is(err, errSilent) && p.lostAt.IsZero() { // the encoder may only pause
		return InterruptedError{Cause: err}
	}

	p.noteLoss(err, began)
	if time.Since(p.lostAt) > failoverTimeout {
		return err
	}

	delay := p.backoff.Next()
	if p.refusals > 1 {
		delay = maxBackoff
	}
	return InterruptedError{Cause: err, RetryAfter: delay - time.Since(began)}
}

// noteLoss starts the failover timeout, unless it runs. The time in which the session has looked for an
// origin counts, and a long wait for the first publisher does not.
func (p *puller) noteLoss(err error, began time.Time) {
	waitedForPublisher := !p.hasMedia.Load() && time.Since(began) > failoverTimeout
	if !p.lostAt.IsZero() && !waitedForPublisher {
		return
	}

	p.backoff.Reset()
	p.lostAt = time.Now()
	if lost, searched := errors.AsType[lostError](err); searched && !waitedForPublisher {
		p.lostAt = lost.since
	}
}

// isRefused counts refusals and reports whether one is final. An upstream that closes late may have
// died instead, so it gets a second try. A stream that had media gets the whole failover timeout,
// since an origin cluster refuses while the encoder reconnects.
func (p *puller) isRefused(err error) bool {
	if !errors.Is(err, proxy.ErrRefused) {
		p.refusals = 0
		return false
	}

	p.refusals++
	return !p.hasMedia.Load() && (p.refusals > 1 || time.Since(p.started) < hookTime)
}

// fetch runs one upstream session. final means that there is no point in a retry.
func (p *puller) fetch(ctx context.Context) (final bool, err error) {
	session, err := p.config.Opener.Open(ctx, proxy.Request{
		Stream: p.req.Stream, Protocol: p.config.Protocol, Kind: "pull", Client: p.req.Client, Admitted: true,
		Spelling: proxy.Spelling{Written: p.req.written()}, Movable: p.config.movable,
	})
	if err != nil {
		return false, err
	}
	defer panics.Unwind(session.End)

	ctx, cancel := context.WithCancelCause(session.Context())
	defer cancel(nil)
	err = p.receive(ctx, cancel, session) //nolint:contextcheck // the session's comes from ctx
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
func (p *puller) receive(ctx context.Context, cancel context.CancelCauseFunc, session proxy.Session) error {
	stopTimer := func() bool { return true }
	if p.hasMedia.Load() && !p.lostAt.IsZero() {
		left := max(time.Until(p.lostAt.Add(failoverTimeout)), maxBackoff)
		stopTimer = time.AfterFunc(left, func() { cancel(errFailoverTimeout) }).Stop
	}
	defer stopTimer()

	req := p.req
	req.Query = access.PullQuery(session, req.Query)
	err := p.into.Fetch(ctx, session, req, Progress{
		Accepted: func() {
			if !p.accepted {
				p.accepted = true
				close(p.answered)
			}
		},
		FirstMedia: func() {
			stopTimer()
			p.lostAt = time.Time{}
			if !p.hasMedia.Swap(true) {
				close(p.flowing)
			}
		},
	})

	if !p.accepted && ctx.Err() == nil {
		p.onRefused(p.req, err)
	}
	return err
}

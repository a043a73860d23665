package edge

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"srsx/proxy"
	"srsx/proxy/panics"
	"srsx/proxy/session/access"
)

// pull fetches one stream, with a new session each time that one has lost it.
type pull[S Stream] struct {
	pulls  *Pulls[S]
	req    Request // of the first viewer
	stream S
	cancel context.CancelCauseFunc

	started  time.Time
	viewers  int         // guarded by pulls.mu
	joined   int         // guarded by pulls.mu; viewers so far
	idle     *time.Timer // guarded by pulls.mu; ends the pull when the last viewer has left
	hasMedia atomic.Bool // media has arrived

	answered chan struct{}   // closed when upstream first accepts or refuses
	flowing  chan struct{}   // closed with hasMedia
	done     <-chan struct{} // closed when the pull ends
	refusal  error           // set before answered is closed
	reason   error           // why it ended; set before the stream is closed

	// Used by run only.
	accepted bool
	refusals int       // in a row
	lostAt   time.Time // when upstream was lost; zero while media flows
}

var (
	errNoViewers       = errors.New("last viewer has left")
	errFailoverTimeout = errors.New("stream did not come back after upstream was lost")
)

const (
	lingerTime      = 10 * time.Second // a pull outlives its last viewer by this much
	failoverTimeout = 10 * time.Second // viewers wait this long for a lost stream

	// The backoff counts from the start of an attempt, so a long session is retried at once.
	minBackoff = 50 * time.Millisecond
	maxBackoff = time.Second

	// hookTime bounds the time that an origin's hook usually takes to refuse.
	hookTime = 5 * time.Second
)

// start opens a pull for its first viewer. The caller holds p.mu.
func (p *Pulls[S]) start(ctx context.Context, req Request, stream S) *pull[S] {
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(ctx)) // the pull outlives that viewer
	entry := &pull[S]{pulls: p, req: req, stream: stream, cancel: cancel, started: time.Now()}
	entry.answered = make(chan struct{})
	entry.flowing = make(chan struct{})
	entry.done = ctx.Done()
	p.counts.opened++
	p.open[req.pullKey()] = entry
	p.variants[req.Stream]++
	p.running.Go(func() {
		defer cancel(nil)
		entry.end(panics.Call(func() error { return entry.run(ctx) }))
	})
	return entry
}

// addViewer counts a viewer. The caller holds pulls.mu.
func (p *pull[S]) addViewer() {
	p.viewers++
	p.joined++
	if p.idle != nil {
		p.idle.Stop()
	}
}

// removeViewer lets the pull linger after its last viewer. A pull without media ends at once, so that
// requests for missing streams do not pile up.
func (p *pull[S]) removeViewer() {
	p.pulls.mu.Lock()
	defer p.pulls.mu.Unlock()
	p.viewers--
	if p.viewers > 0 {
		return
	}
	if !p.hasMedia.Load() || p.pulls.draining || p.req.surplus {
		p.abandon()
		return
	}
	p.idle = time.AfterFunc(lingerTime, func() {
		p.pulls.mu.Lock()
		defer p.pulls.mu.Unlock()
		if p.viewers == 0 {
			p.abandon()
		}
	})
}

// abandon ends a pull without viewers. The caller holds pulls.mu.
func (p *pull[S]) abandon() {
	p.unlist()
	p.cancel(errNoViewers)
}

// unlist closes the pull to new viewers. The caller holds pulls.mu.
func (p *pull[S]) unlist() {
	if p.pulls.open[p.req.pullKey()] == p {
		delete(p.pulls.open, p.req.pullKey())
		p.pulls.variants[p.req.Stream]--
		if p.pulls.variants[p.req.Stream] == 0 {
			delete(p.pulls.variants, p.req.Stream)
		}
	}
	p.stream.Close()
}

func (p *pull[S]) end(reason error) {
	p.pulls.mu.Lock()
	p.reason = reason
	p.unlist()
	p.pulls.mu.Unlock()
	if !p.accepted {
		p.refusal = reason
		close(p.answered)
	}
}

// run fetches the stream until it ends or failover times out.
func (p *pull[S]) run(ctx context.Context) error {
	for backoff := minBackoff; ; backoff = min(2*backoff, maxBackoff) {
		began := time.Now()
		final, err := p.fetch(ctx)
		if final || !p.accepted {
			return err
		}
		if p.isRefused(err) {
			p.pulls.cacheRefusal(p.req, err)
			return err
		}
		if errors.Is(err, errSilent) && p.lostAt.IsZero() {
			continue
		}
		if lost := (lostError{}); p.lostAt.IsZero() && errors.As(err, &lost) {
			p.lostAt = lost.since
			backoff = minBackoff
		}
		waitedForPublisher := !p.hasMedia.Load() && time.Since(began) > failoverTimeout
		if p.lostAt.IsZero() || waitedForPublisher {
			p.lostAt = time.Now()
			backoff = minBackoff
		}
		if time.Since(p.lostAt) > failoverTimeout {
			return err
		}
		if p.refusals > 1 {
			backoff = maxBackoff
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(backoff - time.Since(began)):
		}
	}
}

// isRefused counts refusals and reports whether one is final. An upstream that closes late may have
// died instead, so it gets a second try. A stream that had media gets the whole failover timeout,
// since an origin cluster refuses while the encoder reconnects.
func (p *pull[S]) isRefused(err error) bool {
	if !errors.Is(err, proxy.ErrRefused) {
		p.refusals = 0
		return false
	}
	p.refusals++
	return !p.hasMedia.Load() && (p.refusals > 1 || time.Since(p.started) < hookTime)
}

// fetch runs one upstream session. final means that there is no point in a retry.
func (p *pull[S]) fetch(ctx context.Context) (final bool, err error) {
	session, err := p.pulls.config.Opener.Open(ctx, proxy.Request{
		Stream: p.req.Stream, Protocol: p.pulls.config.Protocol, Kind: "pull", Client: p.req.Client, Admitted: true,
		Spelling: proxy.Spelling{Written: p.req.written()}, Movable: p.pulls.config.movable,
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
func (p *pull[S]) receive(ctx context.Context, cancel context.CancelCauseFunc, session proxy.Session) error {
	stopTimer := func() bool { return true }
	if p.hasMedia.Load() && !p.lostAt.IsZero() {
		left := max(time.Until(p.lostAt.Add(failoverTimeout)), maxBackoff)
		stopTimer = time.AfterFunc(left, func() { cancel(errFailoverTimeout) }).Stop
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
			p.lostAt = time.Time{}
			if !p.hasMedia.Swap(true) {
				close(p.flowing)
			}
		},
	})
	if !p.accepted && ctx.Err() == nil {
		p.pulls.cacheRefusal(p.req, err)
	}
	return err
}

package edge

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"srsx/proxy"
)

// pull is one stream on its way from upstream to its viewers: a session at a time, and
// another when upstream is lost.
type pull[S Stream] struct {
	pulls  *Pulls[S]
	ask    Ask // of the viewer who opened it
	stream S
	cancel context.CancelCauseFunc

	started time.Time
	viewers int         // guarded by pulls.mu
	joined  int         // guarded by pulls.mu; viewers so far
	idle    *time.Timer // guarded by pulls.mu; ends the pull when the last viewer has left
	flows   atomic.Bool // media has arrived

	answered chan struct{} // closed when upstream has granted the stream, or never will
	refusal  error         // set before answered is closed
	reason   error         // why it ended; set before the stream is closed

	// These belong to run.
	granted bool
	lost    time.Time // since when no media has come; zero: upstream serves
}

// How a pull ends, beside the reasons of a session.
var (
	errUnwatched = errors.New("last viewer has left")
	errAbsent    = errors.New("stream did not come back after upstream was lost")
)

const (
	lingerTime      = 10 * time.Second // a pull outlives its last viewer by this much
	failoverTimeout = 10 * time.Second // viewers wait this long for a lost stream

	// The backoff counts from the start of an attempt, so a long session is retried at once.
	firstWait = 50 * time.Millisecond
	maxWait   = time.Second
)

// start starts fetching a stream for its first viewer. The caller holds p.mu.
func (p *Pulls[S]) start(ctx context.Context, ask Ask, stream S) *pull[S] {
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(ctx)) // others may come to rely on it
	one := &pull[S]{pulls: p, ask: ask, stream: stream, cancel: cancel, started: time.Now(), answered: make(chan struct{})}
	p.counts.opened++
	p.open[ask.Stream] = one
	p.busy.Go(func() {
		defer cancel(nil)
		one.end(one.follow(ctx))
	})
	return one
}

// enter counts a viewer. The caller holds pulls.mu.
func (p *pull[S]) enter() {
	p.viewers++
	p.joined++
	if p.idle != nil {
		p.idle.Stop()
	}
}

// leave has the pull end some time after its last viewer, at once if no media has come:
// names that do not exist shall not pile up.
func (p *pull[S]) leave() {
	p.pulls.mu.Lock()
	defer p.pulls.mu.Unlock()
	if p.viewers--; p.viewers > 0 {
		return
	}
	if !p.flows.Load() || p.pulls.ending {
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

// abandon ends a pull that nobody watches. The caller holds pulls.mu.
func (p *pull[S]) abandon() {
	p.retire()
	p.cancel(errUnwatched)
}

// retire has the next viewer open another pull. The caller holds pulls.mu.
func (p *pull[S]) retire() {
	if p.pulls.open[p.ask.Stream] == p {
		delete(p.pulls.open, p.ask.Stream)
	}
	p.stream.Close()
}

// end tells the viewers why there is nothing more.
func (p *pull[S]) end(reason error) {
	p.pulls.mu.Lock()
	p.reason = reason
	p.retire()
	p.pulls.mu.Unlock()
	if !p.granted {
		p.refusal = reason
		close(p.answered)
	}
}

// follow fetches the stream until it is over, from wherever it is.
func (p *pull[S]) follow(ctx context.Context) error {
	for pause := firstWait; ; pause = min(2*pause, maxWait) {
		began := time.Now()
		over, err := p.fetch(ctx)
		if over || !p.granted {
			return err
		}
		if errors.Is(err, errSilent) && p.lost.IsZero() {
			continue
		}
		if p.lost.IsZero() {
			p.lost, pause = time.Now(), firstWait
		}
		if time.Since(p.lost) > failoverTimeout {
			return err
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(pause - time.Since(began)):
		}
	}
}

// fetch is one session at upstream. It returns why that has ended, and whether the
// stream is over with it.
func (p *pull[S]) fetch(ctx context.Context) (over bool, err error) {
	session, err := p.pulls.config.Opener.Open(ctx, proxy.Request{
		Stream: p.ask.Stream, Protocol: p.pulls.config.Protocol, Kind: "pull", Client: p.ask.Client, Admitted: true,
	})
	if err != nil {
		return false, err
	}
	ctx, cancel := context.WithCancelCause(session.Context())
	defer cancel(nil)
	err = p.carry(ctx, cancel, session) //nolint:contextcheck // the session's comes from ctx
	if ctx.Err() == nil {
		session.End(err)
		return errors.Is(err, io.EOF), err
	}
	err = context.Cause(ctx) //nolint:contextcheck // as above
	if errors.Is(err, errUnwatched) {
		session.End(nil)
		return true, err
	}
	session.End(err)
	return !isElsewhere(err), err
}

// isElsewhere tells the ends of a session after which its stream is to be had from
// another origin.
func isElsewhere(end error) bool {
	return errors.Is(end, proxy.ErrMoved) || errors.Is(end, proxy.ErrDrained) || errors.Is(end, proxy.ErrRemoved)
}

// carry has the stream fetched by a session. absent ends one in which it does not come
// back.
func (p *pull[S]) carry(ctx context.Context, absent context.CancelCauseFunc, session proxy.Session) error {
	back := func() bool { return true }
	defer func() { back() }()
	err := p.stream.Fetch(ctx, session, p.ask, Progress{
		Granted: func() {
			if !p.granted {
				p.granted = true
				close(p.answered)
			}
			if p.flows.Load() && !p.lost.IsZero() {
				left := time.Until(p.lost.Add(failoverTimeout))
				back = time.AfterFunc(left, func() { absent(errAbsent) }).Stop
			}
		},
		Flows: func() {
			back()
			p.lost = time.Time{}
			p.flows.Store(true)
		},
	})
	if !p.granted && ctx.Err() == nil {
		p.pulls.cacheRefusal(p.ask, err)
	}
	return err
}

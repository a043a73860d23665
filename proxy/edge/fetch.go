package edge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"srsx/proxy"
	"srsx/proxy/media/splice"
	"srsx/proxy/panics"
)

// A hung upstream and a paused encoder look the same, so silence causes a reconnect. The limit
// doubles while reconnecting brings no new media (ADR 0032).
const (
	minSilence = 4 * time.Second
	maxSilence = time.Minute
)

const (
	// refusalWait is how long viewers wait for the first media before they are accepted. SRS accepts
	// a player first, then asks on_play, and refuses by closing.
	refusalWait = 500 * time.Millisecond
	// staleAfter is the time without media after which a live upstream counts as unpublished.
	staleAfter = 2 * time.Second
)

// errSilent ends a session, but does not count as losing the stream.
var errSilent = errors.New("upstream sends nothing")

// hubStream is the [Stream] that publishes successive feeds to the hub.
type hubStream struct {
	source       Source
	req          Request
	publisher    *Publisher
	silenceLimit time.Duration
	lastMedia    time.Time   // when the last new frame arrived
	confirmed    bool        // a feed has brought media or a sign of life
	isDraining   func() bool // if so, a reconnect would be refused
	outage       *Outage     // nil while media flows
	lost         error       // what began it

	mu       sync.Mutex // guards what follows, which a planned move shares
	timeline splice.Timeline
	next     *link // ready to take over
}

func (e *Edge) newHubStream(req Request) (*hubStream, error) {
	publisher, err := e.hub.Publish(fmt.Sprintf("%q %q %q", req.Stream, req.Upstream, req.Variant))
	if err == nil && req.surplus {
		publisher.stream.maxGroup = 0 // it has no viewer yet
	}
	return &hubStream{source: e.source, req: req, publisher: publisher, silenceLimit: minSilence, isDraining: e.pulls.isDraining}, err
}

// Fetch follows the stream from origin to origin for as long as the session can.
func (f *hubStream) Fetch(ctx context.Context, session proxy.Session, _ Request, progress Progress) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer f.endOutage()
	progress = Progress{sync.OnceFunc(progress.Accepted), sync.OnceFunc(progress.FirstMedia)}
	for current := newLink(ctx); ; {
		stopWatching := f.watch(ctx, session, current)
		err := panics.Call(func() error { return f.read(session, current, progress) })
		if errors.Is(err, panics.ErrPanic) {
			cancel(err) // no other link continues a timeline that may be half changed
		}
		next := stopWatching()
		current.close()
		if next != nil {
			session.Joined(next.target, nil)
			current = next
			continue
		}
		err = f.failOver(ctx, cancel, session, err)
		if err != nil {
			return err
		}
		current = newLink(ctx)
	}
}

// lostError is the end of a session that has tried to get its stream back since a time.
type lostError struct {
	error
	since time.Time
}

func (e lostError) Unwrap() error { return e.error }

// failOver returns nil if the session has an origin to ask. Otherwise the pull may try a new session.
func (f *hubStream) failOver(ctx context.Context, cancel context.CancelCauseFunc, session proxy.Session, cause error) error {
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case f.lastMedia.IsZero() && errors.Is(cause, proxy.ErrOriginLost):
		return session.Recover(ctx, session.Origin(), cause) // viewers go on waiting for a publisher
	case f.outage != nil:
	case f.lastMedia.IsZero() || errors.Is(cause, errSilent):
		return cause
	default:
		lost := lostError{cause, time.Now()}
		f.outage = NewOutage(session, func() { cancel(lost) })
		f.lost = lost
	}
	if f.outage.Retry(ctx, cause) != nil {
		return f.lost
	}
	return nil
}

func (f *hubStream) endOutage() {
	if f.outage != nil {
		f.outage.End()
		f.outage = nil
	}
}

// open requests the stream on a link.
func (f *hubStream) open(session proxy.Session, l *link) (err error) {
	req := f.req
	req.Query = proxy.PullQuery(session, req.Query)
	l.feed, err = f.source.Open(l.ctx, session, req)
	return err
}

// read publishes what a link brings, until it ends.
func (f *hubStream) read(session proxy.Session, l *link, progress Progress) error {
	stale := time.AfterFunc(staleAfter, func() {
		defer panics.Recover(l.cancel)
		f.publisher.suspend()
	})
	defer stale.Stop()
	if l.feed == nil {
		if err := f.open(session, l); err != nil {
			return cmp.Or(context.Cause(l.ctx), err)
		}
	}
	silent := time.AfterFunc(f.silenceLimit, func() {
		if !f.isDraining() {
			l.cancel(errSilent)
		}
	})
	defer silent.Stop()
	if !f.confirmed {
		silent.Stop() // viewers wait for a publisher, and a reconnect would only repeat on_play
	}
	opened := time.Now()
	firstMedia := sync.OnceFunc(func() {
		stale.Stop()
		f.switchFeed(time.Since(opened))
		progress.FirstMedia()
	})
	m, err := firstMessage(l, progress.Accepted)
	for ; err == nil; m, err = l.next() {
		f.confirmed = true
		if m.Type != 0 {
			firstMedia()
			session.Count(int64(len(m.Data)), 0)
			f.publish(l, m)
		} else if time.Since(f.lastMedia) >= staleAfter {
			f.publisher.suspend()
		}
		silent.Reset(f.silenceLimit)
	}
	err = cmp.Or(context.Cause(l.ctx), err)
	if errors.Is(err, errSilent) {
		f.silenceLimit = min(2*f.silenceLimit, maxSilence)
	}
	return err
}

func (f *hubStream) switchFeed(waited time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.timeline.Switch()
	if waited >= staleAfter { // upstream had no cache, so it repeats nothing
		f.timeline.Forget()
	}
}

// firstMessage reads a feed's first message, and calls accept unless upstream refuses in time. A
// feed that fails without a reason counts as refused.
func firstMessage(l *link, accept func()) (Message, error) {
	var verdict sync.Once
	defer verdict.Do(func() {}) // accept must not run after the return, or after a panic
	defer time.AfterFunc(refusalWait, func() { verdict.Do(accept) }).Stop()
	m, err := l.next()
	if err == nil || errors.Is(err, io.EOF) || hasMoved(err) || errors.Is(err, proxy.ErrShutdown) {
		verdict.Do(accept)
		return m, err
	}
	if proxy.RefusalOf(err).Status == http.StatusBadGateway {
		err = fmt.Errorf("%w before any media: %w", proxy.ErrRefused, err)
	}
	return m, err
}

// publish retimes and delivers a message unless it is a duplicate.
func (f *hubStream) publish(from *link, received Message) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.outage != nil {
		if role, _ := splice.Classify(received); role != splice.Header {
			f.endOutage()
		}
	}
	before := f.timeline.Latest()
	m, ok := f.timeline.Retime(received)
	f.endIfReached(from)
	if !ok {
		return
	}
	f.publisher.Write(m)
	if f.timeline.Latest() != before {
		now := time.Now()
		if now.Sub(f.lastMedia) < minSilence { // an occasional frame does not reset the backoff
			f.silenceLimit = minSilence
		}
		f.lastMedia = now
	}
}

func (f *hubStream) Close() { f.publisher.Close() }

func (f *hubStream) Buffered() int64 { return f.publisher.Buffered() }

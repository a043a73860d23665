package edge

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"srsx/proxy"
	"srsx/proxy/splice"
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
	publisher    *Publisher
	timeline     splice.Timeline
	silenceLimit time.Duration
	lastMedia    time.Time   // when the last new frame arrived
	confirmed    bool        // a feed has brought media or a sign of life
	isDraining   func() bool // if so, a reconnect would be refused
}

func (e *Edge) newHubStream(req Request) (*hubStream, error) {
	publisher, err := e.hub.Publish(fmt.Sprintf("%q %q %q", req.Stream, req.Upstream, req.Variant))
	if err == nil && req.surplus {
		publisher.stream.maxGroup = 0 // it has no viewer yet
	}
	return &hubStream{source: e.source, publisher: publisher, silenceLimit: minSilence, isDraining: e.pulls.isDraining}, err
}

func (f *hubStream) Fetch(ctx context.Context, session proxy.Session, req Request, progress Progress) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stale := time.AfterFunc(staleAfter, f.publisher.suspend)
	defer stale.Stop()
	feed, err := f.source.Open(ctx, session, req)
	if err != nil {
		return err
	}
	defer feed.Close() //nolint:errcheck // only read from
	f.timeline.Switch()
	silent := time.AfterFunc(f.silenceLimit, func() {
		if !f.isDraining() {
			cancel(errSilent)
		}
	})
	defer silent.Stop()
	if !f.confirmed {
		silent.Stop() // viewers wait for a publisher, and a reconnect would only repeat on_play
	}
	opened := time.Now()
	firstMedia := sync.OnceFunc(func() {
		stale.Stop()
		if time.Since(opened) >= staleAfter { // upstream had no cache, so it repeats nothing
			f.timeline.Forget()
		}
		progress.FirstMedia()
	})
	m, err := firstMessage(feed, progress.Accepted)
	for ; err == nil; m, err = feed.Next() {
		if f.confirmed = true; m.Type != 0 {
			firstMedia()
			session.Count(int64(len(m.Data)), 0)
			f.publish(m)
		} else if time.Since(f.lastMedia) >= staleAfter {
			f.publisher.suspend()
		}
		silent.Reset(f.silenceLimit)
	}
	if errors.Is(context.Cause(ctx), errSilent) {
		f.silenceLimit = min(2*f.silenceLimit, maxSilence)
		return errSilent
	}
	return err
}

// firstMessage reads a feed's first message, and calls accept unless upstream refuses in time. A
// feed that fails without a reason counts as refused.
func firstMessage(feed Feed, accept func()) (Message, error) {
	var verdict sync.Once
	defer time.AfterFunc(refusalWait, func() { verdict.Do(accept) }).Stop()
	m, err := feed.Next()
	if err == nil || errors.Is(err, io.EOF) || hasMoved(err) || errors.Is(err, proxy.ErrShutdown) {
		verdict.Do(accept)
		return m, err
	}
	verdict.Do(func() {})
	if proxy.RefusalOf(err).Status == http.StatusBadGateway {
		err = fmt.Errorf("%w before any media: %w", proxy.ErrRefused, err)
	}
	return m, err
}

// publish retimes and delivers a message unless it is a duplicate.
func (f *hubStream) publish(received Message) {
	before := f.timeline.Latest()
	m, ok := f.timeline.Retime(received)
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

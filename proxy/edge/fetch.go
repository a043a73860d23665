package edge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"sync"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/media/splice"
	"srsx/proxy/meter"
	"srsx/proxy/panics"
	"srsx/proxy/session/failover"
	"srsx/proxy/session/follow"
)

// ErrSilent ends a fetch without losing the stream, because the encoder may only pause.
var ErrSilent = fmt.Errorf("upstream sends nothing: %w", os.ErrDeadlineExceeded)

// errNoMedia is the end of a feed that upstream has accepted.
var errNoMedia = fmt.Errorf("%w before any media", follow.ErrClosedEarly)

// errOtherTracks ends a stream, so that its viewers reconnect; see [splice.VideoFinder].
var errOtherTracks = fmt.Errorf("upstream has the pictures in another track now: %w", io.EOF)

// hubStream is the [Stream] that publishes successive feeds to the hub.
type hubStream struct {
	source     Source
	req        Request
	publisher  *Publisher
	isDraining func() bool // if so, a reconnect would be refused

	hasPlayers bool // unlike the reader of a [Solo], they cannot follow a change of codec

	mu           sync.Mutex // guards what follows, and the state of fetches and legs
	timeline     splice.Timeline
	shift        uint32 // of the timeline, at the last message
	silenceLimit time.Duration
	lastMedia    time.Time // when the last new frame arrived
	videoPID     int       // that the viewers of MPEG-TS know; 0: none yet
	confirmed    bool      // a feed has brought media or a sign of life
}

func (e *Edge) newHubStream(req Request) (*hubStream, error) {
	publisher, err := e.hub.Publish(strconv.FormatUint(req.serial, 10))
	if err == nil && req.surplus {
		publisher.stream.maxGroup = 0 // it has no viewer yet
	}

	return &hubStream{
		source: e.source, req: req, publisher: publisher, silenceLimit: minSilence,
		isDraining: e.pulls.isDraining, hasPlayers: !e.pulls.config.isSolo,
	}, err
}

// fetch is one session of a hubStream, and its [follow.Protocol].
type fetch struct {
	*hubStream
	session  proxy.Session
	progress Progress
	end      context.CancelCauseFunc
	stale    *time.Timer // suspends the stream while no leg brings media
	readers  sync.WaitGroup

	// Guarded by hubStream.mu.
	current, next *leg
	lostAt        time.Time // zero while media flows
	ended         bool
	tap           *meter.Tap // nil until the first media
}

// Fetch follows the stream from origin to origin for as long as the session can.
func (s *hubStream) Fetch(ctx context.Context, session proxy.Session, _ Request, progress Progress) error {
	const maxTries = 3

	for range maxTries {
		err := s.follow(ctx, session, progress)
		if !errors.Is(err, errNoMedia) || !s.lastMedia.IsZero() {
			return err
		}

		// Only upstream's health decides. A peer passes its origin's refusal on with a reason that reads like a failure.
		verdict := session.Recover(ctx, session.Origin(), errNoMedia)
		if errors.Is(verdict, errNoMedia) {
			return err
		}
		if verdict != nil {
			return verdict
		}
	}

	return proxy.ErrOriginLost
}

// follow runs one fetch. None of its legs is left when it returns.
func (s *hubStream) follow(ctx context.Context, session proxy.Session, progress Progress) error {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	f := &fetch{
		hubStream: s, session: session, end: end,
		progress: Progress{sync.OnceFunc(progress.Accepted), sync.OnceFunc(progress.FirstMedia)},
	}
	f.stale = time.AfterFunc(staleAfter, func() {
		defer panics.Recover(end)
		s.publisher.suspend()
	})
	defer f.stale.Stop()

	var first *leg
	_, err := follow.OpenFirst(ctx, session, func(ctx context.Context, _ context.CancelCauseFunc) (err error) {
		first, err = f.open(ctx, session)
		return err
	})
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	follower := f.start(first)
	<-ctx.Done()
	follower.Stop()
	s.mu.Lock()
	f.ended = true
	s.mu.Unlock()
	f.readers.Wait()
	return context.Cause(ctx)
}

func (f *fetch) start(first *leg) *follow.Follower {
	f.mu.Lock()
	defer f.mu.Unlock()
	follower := follow.Start(f.session, failover.Config{StallLimit: follow.StallLimit}, f, first)
	first.upstream = follower.First()
	first.activate()
	return follower
}

// Open implements [follow.Protocol].
func (f *fetch) Open(ctx context.Context, origin lb.Origin, u follow.Upstream) (follow.Conn, error) {
	l, err := f.open(ctx, follow.At(f.session, origin))
	if err != nil {
		return nil, err
	}
	l.upstream = u
	return l, nil
}

// open requests the stream at the origin of a session. ctx also bounds the leg.
func (f *fetch) open(ctx context.Context, session proxy.Session) (*leg, error) {
	req := f.req
	req.Query = access.PullQuery(session, req.Query)
	ctx, cancel := context.WithCancel(ctx)
	feed, err := f.source.Open(ctx, session, req)
	if err != nil {
		cancel()
		return nil, err
	}
	l := &leg{fetch: f, feed: feed, cancel: cancel, wanted: make(chan struct{}), switched: make(chan struct{})}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ended {
		l.release()
		return nil, context.Canceled
	}
	f.readers.Go(func() { l.run(ctx) })
	return l, nil
}

// lostError is the end of a session that has tried to get its stream back since a time.
type lostError struct {
	error
	since time.Time
}

func (e lostError) Unwrap() error { return e.error }

// End implements [follow.Protocol]. The pull may then try a new session.
func (f *fetch) End(err error) {
	if noOrigin, searched := errors.AsType[failover.NoOriginError](err); searched {
		err = noOrigin.Cause
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.lostAt.IsZero() && !errors.Is(err, ErrSilent) {
		err = lostError{err, f.lostAt}
	}
	f.end(err)
}

// KeepWaiting implements [follow.Waiter]. Viewers wait for a first publisher as long as they like.
func (f *fetch) KeepWaiting() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.lastMedia.IsZero() || f.lostAt.IsZero()
}

// publish retimes and delivers a message unless it is a duplicate. The caller holds s.mu.
func (s *hubStream) publish(received Message) {
	before := s.timeline.Latest()
	m, ok := s.timeline.Retime(received)
	if !ok {
		return
	}
	if shift := s.timeline.Shift(); shift != s.shift {
		s.shift = shift
		s.publisher.resume()
	}
	s.publisher.Write(m)
	if s.timeline.Latest() != before {
		now := time.Now()
		if now.Sub(s.lastMedia) < minSilence { // an occasional frame does not reset the backoff
			s.silenceLimit = minSilence
		}
		s.lastMedia = now
	}
}

func (s *hubStream) Close() { s.publisher.Close() }

func (s *hubStream) Buffered() int64 { return s.publisher.Buffered() }

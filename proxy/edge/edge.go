package edge

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"srsx/lb"
	"srsx/proxy"
)

// Source fetches streams from upstream by one protocol.
type Source interface {
	// Open requests a stream from the session's origin and returns once that has accepted. ctx also
	// bounds the feed.
	Open(ctx context.Context, session proxy.Session, req Request) (Feed, error)
}

// Feed is a stream from one upstream connection.
type Feed interface {
	// Next returns the next message, which the caller owns. io.EOF means that the stream has ended;
	// any other error means that upstream is lost.
	Next() (Message, error)
	Close() error
}

// Config of an [Edge]. Zero values mean the defaults.
type Config struct {
	Opener   proxy.Opener // finds upstream; required
	Source   Source       // required
	Protocol lb.Protocol  // see PullConfig
	Query    string       // see PullConfig
	Kind     string       // see PullConfig
	Monitor  *Monitor     // see PullConfig

	// Merge is the time for which media is batched before it is written to viewers.
	Merge time.Duration
}

// Edge serves all viewers of a stream from one pull. It is safe for concurrent use.
type Edge struct {
	source Source
	hub    *Hub
	pulls  *Pulls[*hubStream]
}

// NewEdge returns an edge. The caller must run [Edge.Run].
func NewEdge(config Config) *Edge {
	e := &Edge{source: config.Source, hub: NewHub(config.Merge)}
	e.pulls = NewPulls(PullConfig{
		Opener: config.Opener, Protocol: config.Protocol, Query: config.Query, Kind: config.Kind, Monitor: config.Monitor,
	}, e.newHubStream)
	return e
}

// Run waits for ctx to end, then stops all pulls.
func (e *Edge) Run(ctx context.Context) error { return e.pulls.Run(ctx) }

// Watch joins a viewer to the pull of its stream; see [Pulls.Join].
func (e *Edge) Watch(ctx context.Context, req Request) (*Watcher, error) {
	w := &Watcher{}
	subscription, err := e.pulls.Join(ctx, req, func(pulled *hubStream) (leave func(), err error) {
		w.Viewer = e.hub.Play(pulled.publisher.stream.name)
		return w.Viewer.Close, nil
	})
	if err != nil {
		return nil, err
	}
	w.subscription = subscription
	return w, nil
}

// Watcher is a viewer of a pulled stream.
type Watcher struct {
	*Viewer

	subscription *Subscription[*hubStream]
}

// Next is [Viewer.Next], but returns the pull's error if upstream was lost.
func (w *Watcher) Next(ctx context.Context) ([]Message, error) {
	batch, err := w.Viewer.Next(ctx)
	return batch, w.pullError(err)
}

func (w *Watcher) pullError(err error) error {
	if errors.Is(err, io.EOF) {
		return w.subscription.Reason()
	}
	return err
}

// Serve is [Viewer.Serve], with the errors of [Watcher.Next].
func (w *Watcher) Serve(ctx context.Context, out Output, ended func(error)) {
	if last := out.Trailer; last != nil {
		out.Trailer = func(reason error) []byte { return last(w.pullError(reason)) }
	}
	w.Viewer.Serve(ctx, out, func(reason error) {
		w.Close()
		ended(w.pullError(reason))
	})
}

// Close ends the subscription.
func (w *Watcher) Close() { w.subscription.Leave() }

// A hung upstream and a paused encoder look the same, so silence causes a reconnect. The limit
// doubles while reconnecting brings no new media (ADR 0032).
const (
	minSilence = 4 * time.Second
	maxSilence = time.Minute
)

// errSilent ends a session, but does not count as losing the stream.
var errSilent = errors.New("upstream sends nothing")

// hubStream is the [Stream] that publishes successive feeds to the hub.
type hubStream struct {
	source       Source
	publisher    *Publisher
	timeline     timeline
	counters     tsCounters
	silenceLimit time.Duration
	lastMedia    time.Time   // when the last new frame arrived
	isDraining   func() bool // if so, a reconnect would be refused
}

func (e *Edge) newHubStream(req Request) (*hubStream, error) {
	publisher, err := e.hub.Publish(fmt.Sprintf("%q %q %q", req.Stream, req.Upstream, req.Site))
	if err == nil && req.surplus {
		publisher.stream.maxGroup = 0 // it has no viewer yet
	}
	return &hubStream{source: e.source, publisher: publisher, counters: tsCounters{}, silenceLimit: minSilence, isDraining: e.pulls.isDraining}, err
}

func (f *hubStream) Fetch(ctx context.Context, session proxy.Session, req Request, progress Progress) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	feed, err := f.source.Open(ctx, session, req)
	if err != nil {
		return err
	}
	defer feed.Close() //nolint:errcheck // only read from
	progress.Accepted()
	f.timeline.startFeed()
	silent := time.AfterFunc(f.silenceLimit, func() {
		if !f.isDraining() {
			cancel(errSilent)
		}
	})
	defer silent.Stop()
	for first := true; ; first = false {
		received, err := feed.Next()
		if errors.Is(context.Cause(ctx), errSilent) {
			f.silenceLimit = min(2*f.silenceLimit, maxSilence)
			return errSilent
		}
		if err != nil {
			return err
		}
		if first {
			progress.FirstMedia()
		}
		session.Count(int64(len(received.Data)), 0)
		f.publish(received)
		silent.Reset(f.silenceLimit)
	}
}

// publish retimes and delivers a message unless it is a duplicate.
func (f *hubStream) publish(received Message) {
	before := f.timeline.latest
	m, ok := f.timeline.retime(received)
	if !ok {
		return
	}
	if isTS(m) {
		f.counters.rewrite(m.Data, m.Timestamp-received.Timestamp)
	}
	f.publisher.Write(m)
	if f.timeline.latest != before {
		now := time.Now()
		if now.Sub(f.lastMedia) < minSilence { // an occasional frame does not reset the backoff
			f.silenceLimit = minSilence
		}
		f.lastMedia = now
	}
}

func (f *hubStream) Close() { f.publisher.Close() }

func (f *hubStream) Buffered() int64 { return f.publisher.Buffered() }

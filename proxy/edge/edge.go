package edge

import (
	"context"
	"errors"
	"io"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/origin/kind"
	"srsx/proxy/transport/listen"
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
	// any other error means that upstream is lost. The zero message means that upstream is alive but
	// has no media.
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

	Fleet func() kind.Fleet // see PullConfig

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
	e.hub.MaxLag = listen.WriteTimeout // an outage that a viewer survives costs it no frame
	e.pulls = NewPulls(PullConfig{
		Opener: config.Opener, Protocol: config.Protocol, Query: config.Query, Kind: config.Kind, Monitor: config.Monitor,
		Fleet: config.Fleet, movable: true,
	}, e.newHubStream)
	return e
}

// Run waits for ctx to end, then stops all pulls.
func (e *Edge) Run(ctx context.Context) error { return e.pulls.Run(ctx) }

// Watch joins a viewer to the pull of its stream; see [Pulls.Join].
func (e *Edge) Watch(ctx context.Context, permit *proxy.Permit, req Request) (*Watcher, error) {
	w := &Watcher{}
	subscription, err := e.pulls.Join(ctx, permit, req, func(pulled *hubStream) (leave func(), err error) {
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

package edge

import (
	"context"
	"errors"
	"io"
	"time"

	"srsx/lb"
	"srsx/proxy"
)

// Source fetches streams from upstream by one protocol.
type Source interface {
	// Open asks for a stream where session leads to, and returns once upstream has
	// granted it. The end of ctx ends that, and the feed.
	Open(ctx context.Context, session proxy.Session, ask Ask) (Feed, error)
}

// Feed is one stream as it comes from upstream.
type Feed interface {
	// Next waits for the next message, which is the caller's. io.EOF means that
	// upstream has said that the stream is over, any other error that upstream is lost.
	Next() (Message, error)
	Close() error
}

// Config of an [Edge]. Zero values mean the defaults.
type Config struct {
	Opener   proxy.Opener // finds upstream; required
	Source   Source       // required
	Protocol lb.Protocol  // which upstream has to serve for it
	Query    string       // see PullConfig
	Kind     string       // see PullConfig
	Board    *Board       // see PullConfig

	// Merge is how long media is collected before it goes to the viewers; see [New].
	Merge time.Duration
}

// Edge serves any number of viewers of a stream from one pull, by way of a [Hub]. It is
// safe for concurrent use.
type Edge struct {
	source Source
	hub    *Hub
	pulls  *Pulls[*feeding]
}

// NewEdge returns an edge. [Edge.Run] must run beside it.
func NewEdge(config Config) *Edge {
	e := &Edge{source: config.Source, hub: New(config.Merge)}
	e.pulls = NewPulls(PullConfig{
		Opener: config.Opener, Protocol: config.Protocol, Query: config.Query, Kind: config.Kind, Board: config.Board,
	}, e.feed)
	return e
}

// Run returns when ctx has ended and all pulls have.
func (e *Edge) Run(ctx context.Context) error { return e.pulls.Run(ctx) }

// Watch joins a viewer to the pull of its stream; see [Pulls.Join].
func (e *Edge) Watch(ctx context.Context, ask Ask) (*Watcher, error) {
	w := &Watcher{}
	share, err := e.pulls.Join(ctx, ask, func(*feeding) (leave func(), err error) {
		w.Viewer = e.hub.Play(ask.Stream.String())
		return w.Viewer.Close, nil
	})
	if err != nil {
		return nil, err
	}
	w.share = share
	return w, nil
}

// Watcher is a viewer of a pulled stream.
type Watcher struct {
	*Viewer

	share *Share[*feeding]
}

// Next is that of a [Viewer]; io.EOF means that upstream has ended the stream. When
// upstream was lost for good it returns the reason.
func (w *Watcher) Next(ctx context.Context) ([]Message, error) {
	batch, err := w.Viewer.Next(ctx)
	return batch, w.reasonOf(err)
}

// reasonOf returns why the pull has ended, if that is why the viewer's stream has.
func (w *Watcher) reasonOf(err error) error {
	if errors.Is(err, io.EOF) {
		return w.share.Reason()
	}
	return err
}

// Serve is that of a [Viewer], with the reasons of Next.
func (w *Watcher) Serve(ctx context.Context, out Output, ended func(error)) {
	if last := out.Last; last != nil {
		out.Last = func(reason error) []byte { return last(w.reasonOf(reason)) }
	}
	w.Viewer.Serve(ctx, out, func(reason error) {
		w.Close()
		ended(w.reasonOf(reason))
	})
}

// Close ends the subscription.
func (w *Watcher) Close() { w.share.Leave() }

// A hung upstream and a paused encoder look the same, so silence causes a reconnect. The limit
// doubles while reconnecting brings no new media (ADR 0032).
const (
	minSilence = 4 * time.Second
	maxSilence = time.Minute
)

// errSilent ends a session, but does not count as losing the stream.
var errSilent = errors.New("upstream sends nothing")

// feeding is a stream on its way from feeds to the hub.
type feeding struct {
	source       Source
	publisher    *Publisher
	timeline     timeline
	packets      packets
	silenceLimit time.Duration
	lastMedia    time.Time   // when the last new frame arrived
	isEnding     func() bool // no other session will be had
}

func (e *Edge) feed(ask Ask) (*feeding, error) {
	publisher, err := e.hub.Publish(ask.Stream.String())
	return &feeding{source: e.source, publisher: publisher, packets: packets{}, silenceLimit: minSilence, isEnding: e.pulls.isEnding}, err
}

// Fetch implements [Stream].
func (f *feeding) Fetch(ctx context.Context, session proxy.Session, ask Ask, progress Progress) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	feed, err := f.source.Open(ctx, session, ask)
	if err != nil {
		return err
	}
	defer feed.Close() //nolint:errcheck // it is over
	progress.Granted()
	f.timeline.join()
	silent := time.AfterFunc(f.silenceLimit, func() {
		if !f.isEnding() {
			cancel(errSilent)
		}
	})
	defer silent.Stop()
	for first := true; ; first = false {
		came, err := feed.Next()
		if errors.Is(context.Cause(ctx), errSilent) {
			f.silenceLimit = min(2*f.silenceLimit, maxSilence)
			return errSilent
		}
		if err != nil {
			return err
		}
		if first {
			progress.Flows()
		}
		session.Count(int64(len(came.Data)), 0)
		f.pass(came)
		silent.Reset(f.silenceLimit)
	}
}

// pass hands a message to the viewers unless they have it.
func (f *feeding) pass(came Message) {
	before := f.timeline.latest
	m, ok := f.timeline.place(came)
	if !ok {
		return
	}
	if isTS(m) {
		f.packets.rewrite(m.Data, m.Timestamp-came.Timestamp)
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

// Close implements [Stream].
func (f *feeding) Close() { f.publisher.Close() }

// Buffered tells the [Board] what the hub keeps.
func (f *feeding) Buffered() int64 { return f.publisher.Buffered() }

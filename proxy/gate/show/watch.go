package show

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"srsx/lb"
	"srsx/lb/jobs"
)

// The encoder of a new show waits for the peers that it reaches. Across a partition it cannot. So a peer does not
// take silence for "no news": it keeps asking whether the shows of its viewers are still on air. Without a yes, it is
// in doubt about that stream.

const (
	// AskInterval is the time between two questions.
	AskInterval = 500 * time.Millisecond
	// askTimeout is how long a yes may take.
	askTimeout = 2 * time.Second
	// DoubtTime is the most time from the loss of contact until the doubt.
	DoubtTime = AskInterval + askTimeout
	// RecheckInterval is how long the yes of a hook counts in doubt.
	RecheckInterval = 10 * time.Second

	// watchTime is how long a stream is watched after its last use.
	watchTime = 20 * time.Second
)

// Source returns those of the streams that may have a show which this peer has not heard of. It returns when ctx ends.
// isUrgent means that the next encoder would not wait for this peer.
type Source func(ctx context.Context, streams []lb.Stream) (unknown []lb.Stream, isUrgent bool)

// Watch keeps track of the streams about which this peer is in doubt. It is safe for concurrent use, and needs a call
// of Refresh each [AskInterval].
type Watch struct {
	source    Source
	questions singleflight.Group // by stream

	mu      sync.Mutex
	streams map[lb.Stream]*watched // guarded by mu
}

type watched struct {
	usedAt     time.Time
	knownAt    time.Time // when the question with the last yes was asked
	doubtSince time.Time // zero while the show is known
}

// NewWatch returns a watch that has no streams.
func NewWatch(source Source) *Watch {
	return &Watch{source: source, streams: make(map[lb.Stream]*watched)}
}

// Follow is DoubtSince for a stream with connected viewers. It does not wait: a new stream counts as known.
func (w *Watch) Follow(stream lb.Stream) (doubtSince time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()

	now := time.Now()
	if w.streams[stream] == nil {
		w.streams[stream] = &watched{knownAt: now}
	}

	w.streams[stream].usedAt = now

	return w.streams[stream].doubtSince
}

// DoubtSince returns when the doubt about a stream began, or zero. If it is not watched yet, that takes a question:
// a round trip, and 2 s at most.
func (w *Watch) DoubtSince(ctx context.Context, stream lb.Stream) time.Time {
	w.mu.Lock()
	isWatched := w.streams[stream] != nil
	w.mu.Unlock()

	if !isWatched {
		_, _, _ = w.questions.Do(stream.String(), func() (any, error) { // it has no result
			w.Ask(context.WithoutCancel(ctx), stream)
			return true, nil
		})
	}

	return w.Follow(stream)
}

// Await reports whether the doubt about a stream has ended within 3 s. An encoder usually returns in that time.
func (w *Watch) Await(ctx context.Context, stream lb.Stream) bool {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()

	for !w.DoubtSince(ctx, stream).IsZero() {
		if !jobs.Sleep(ctx, AskInterval/5) {
			return false
		}
	}

	return true
}

// Refresh asks about all streams that are in use, and forgets the others.
func (w *Watch) Refresh(ctx context.Context) {
	w.mu.Lock()
	maps.DeleteFunc(w.streams, func(_ lb.Stream, s *watched) bool { return time.Since(s.usedAt) > watchTime })
	streams := slices.Collect(maps.Keys(w.streams))
	w.mu.Unlock()

	w.Ask(ctx, streams...)
}

// Forget drops all that is known. The next answer about each stream is final.
func (w *Watch) Forget() {
	w.mu.Lock()
	defer w.mu.Unlock()

	clear(w.streams)
}

// Ask asks about streams now, and watches them from then on. It takes 2 s at most.
func (w *Watch) Ask(ctx context.Context, streams ...lb.Stream) {
	if len(streams) == 0 {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()

	asked := time.Now()
	unknown, isUrgent := w.source(ctx, streams)

	isUnknown := make(map[lb.Stream]bool, len(unknown))
	for _, stream := range unknown {
		isUnknown[stream] = true
	}

	w.mu.Lock()
	defer w.mu.Unlock()

	for _, stream := range streams {
		s := w.streams[stream]
		if s == nil {
			s = &watched{usedAt: asked}
			w.streams[stream] = s
		}

		isOverdue := isUrgent || time.Since(s.knownAt) >= askTimeout

		switch {
		case asked.Before(s.knownAt), asked.Before(s.doubtSince) && time.Since(asked) > askTimeout: // a newer answer has come first
		case !isUnknown[stream]:
			s.knownAt = asked
			s.doubtSince = time.Time{}
		case isOverdue && s.doubtSince.IsZero():
			s.doubtSince = time.Now()
		}
	}
}

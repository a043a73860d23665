package discovery

import (
	"context"
	"errors"
	"slices"

	"srsx/lb"
	"srsx/lb/jobs"
)

const maxPending = 16384 // hooks that are not applied yet

// Callback is the body of one of SRS's HTTP hooks.
type Callback struct {
	Action string `json:"action"`    // on_publish or on_unpublish
	Server string `json:"server_id"` // the origin's server id
	VHost  Text   `json:"vhost"`     // the stream's vhost
	App    Text   `json:"app"`       // the stream's app
	Stream Text   `json:"stream"`    // the stream's name, without the app
}

// IsOfPublisher reports whether the callback is on_publish or on_unpublish.
func (c Callback) IsOfPublisher() bool { return c.Action == "on_publish" || c.Action == "on_unpublish" }

// hook is the subject of a callback.
type hook struct {
	origin lb.OriginID
	stream lb.Stream
}

// Notify queues a publisher's callback from an origin, or returns why not. It never waits.
func (f *Finder) Notify(id lb.OriginID, c Callback) error {
	stream, ok := f.streamOfSRS(c.VHost, c.App, c.Stream)
	if !ok {
		return errors.New("app and stream name no valid stream")
	}
	f.mu.Lock()
	defer f.mu.Unlock()

	h := hook{id, stream}
	if _, replaces := f.pending[h]; !replaces && len(f.pending) >= maxPending {
		return errors.New("too many hooks are waiting")
	}
	f.pending[h] = c.Action == "on_publish"
	jobs.Signal(f.hooked)
	return nil
}

// applyHooks applies the last callback of each stream, as one batch.
func (f *Finder) applyHooks(ctx context.Context) {
	jobs.Sleep(ctx, hookDelay)

	f.mu.Lock()
	batch := f.pending
	f.pending = make(map[hook]bool)
	f.mu.Unlock()

	for !f.applyBatch(ctx, batch) && ctx.Err() == nil {
		jobs.Sleep(ctx, tick)
	}
}

// applyBatch returns false if a retry is needed, as during an election. Ends come first, since they
// may free a name.
func (f *Finder) applyBatch(ctx context.Context, batch map[hook]bool) bool {
	started := make(map[lb.OriginID][]lb.Stream)
	ended := make(map[lb.OriginID][]lb.Stream)
	for h, published := range batch {
		if published {
			started[h.origin] = append(started[h.origin], h.stream)
		} else {
			ended[h.origin] = append(ended[h.origin], h.stream)
		}
	}
	for id, streams := range ended {
		if errors.Is(f.record(ctx, id, nil, streams), lb.ErrUndecided) {
			return false
		}
	}
	for id, streams := range started {
		if errors.Is(f.record(ctx, id, f.withoutOurs(ctx, id, streams), nil), lb.ErrUndecided) {
			return false
		}
	}
	return true
}

// withoutOurs drops the streams that peers publish: SRS calls its hooks for them too.
func (f *Finder) withoutOurs(ctx context.Context, id lb.OriginID, streams []lb.Stream) []lb.Stream {
	streams = slices.DeleteFunc(streams, func(s lb.Stream) bool {
		p, _, _ := f.config.Balancer.Lookup(s)
		return p.Publishing && p.StateOn(id) != lb.Absent
	})
	if len(streams) == 0 {
		return nil
	}
	ours, _ := f.publishedOn(id)
	origin, _ := f.config.Balancer.Origin(id)
	dialect := f.config.Profile(origin.Origin).Dialect
	claimed := claims(dialect, streams, append(f.config.Relayed(ctx, slices.Concat(streams, ours)), ours...))
	return slices.DeleteFunc(streams, func(s lb.Stream) bool { return claimed[keyAt(dialect, s)] })
}

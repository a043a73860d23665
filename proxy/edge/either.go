package edge

import (
	"context"

	"srsx/proxy"
)

// WatchEither is [Edge.Watch] for a URL with two readings. It waits until one of the streams has
// media, and prefers the first. Both requests must have an Upstream.
func (e *Edge) WatchEither(ctx context.Context, permit *proxy.Permit, first, second Request) (*Watcher, error) {
	if e.pulls.hasMedia(second) && !e.pulls.hasMedia(first) {
		return e.Watch(ctx, permit, second)
	}
	a, err := e.Watch(ctx, permit, first)
	if err != nil {
		return e.Watch(ctx, permit, second)
	}
	if e.pulls.hasMedia(first) {
		return a, nil
	}
	b, err := e.Watch(ctx, permit, second)
	if err != nil {
		return a, nil //nolint:nilerr // the first reading remains
	}
	select {
	case <-ctx.Done(): // the caller notices
	case <-a.subscription.pull.flowing:
	case <-b.subscription.pull.done:
	case <-b.subscription.pull.flowing:
		a, b = b, a
	case <-a.subscription.pull.done:
		a, b = b, a
	}
	b.Close()
	return a, nil
}

func (p *Pulls[S]) hasMedia(req Request) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	entry := p.open[pullKey{stream: req.Stream, upstream: req.Upstream, variant: req.Variant, query: p.config.Query}]
	return entry != nil && entry.hasMedia.Load()
}

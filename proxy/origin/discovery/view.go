package discovery

import (
	"context"
	"sync"
	"time"

	"srsx/lb"
	"srsx/proxy/panics"
)

// A list of streams costs an origin time for each stream, and SRS has one thread. So a peer sends each origin one
// request at a time, and all who ask share its answer or its error.

// views has this peer's latest request for the list of each origin. The zero value is ready.
type views struct {
	mu     sync.Mutex
	latest map[viewKey]*view // guarded by mu; each is in flight, or ended less than viewTime ago
}

// viewKey names one run of an origin.
type viewKey struct {
	id          lb.OriginID
	incarnation lb.Incarnation
}

// view is one request for an origin's list.
type view struct {
	cancel context.CancelFunc
	done   chan struct{} // closed when the fields below are set

	listing Listing
	err     error
}

type fetchFunc func(context.Context) (Listing, error)

// recent returns an answer that is at most viewTime old. The caller must not change it.
func (v *views) recent(ctx context.Context, o lb.Origin, fetch fetchFunc) (Listing, error) {
	return v.after(ctx, viewKey{o.ID, o.Incarnation}, nil, fetch).await(ctx)
}

// fresh returns the answer to a request that begins after the call. The caller must not change it.
func (v *views) fresh(ctx context.Context, o lb.Origin, fetch fetchFunc) (Listing, error) {
	key := viewKey{o.ID, o.Incarnation}

	v.mu.Lock()
	earlier := v.latest[key]
	v.mu.Unlock()

	if earlier != nil {
		_, _ = earlier.await(ctx)
	}
	if ctx.Err() != nil {
		return Listing{}, ctx.Err()
	}

	return v.after(ctx, key, earlier, fetch).await(ctx)
}

// after returns the latest request, or starts one if that is outdated, which may be nil. A request outlives its first caller.
func (v *views) after(ctx context.Context, key viewKey, outdated *view, fetch fetchFunc) *view {
	v.mu.Lock()
	defer v.mu.Unlock()

	if latest := v.latest[key]; latest != nil && latest != outdated {
		return latest
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), listTimeout)
	next := &view{cancel: cancel, done: make(chan struct{})}
	if v.latest == nil {
		v.latest = make(map[viewKey]*view)
	}
	v.latest[key] = next

	go func() {
		defer cancel()
		defer close(next.done)
		defer time.AfterFunc(viewTime, func() { v.forget(key, next) })
		defer panics.Recover(func(reason error) { next.err = reason })

		next.listing, next.err = fetch(ctx)
	}()

	return next
}

func (v *views) forget(key viewKey, old *view) {
	v.mu.Lock()
	defer v.mu.Unlock()

	if v.latest[key] == old {
		delete(v.latest, key)
	}
}

// cancelAll ends the requests that are in flight.
func (v *views) cancelAll() {
	v.mu.Lock()
	defer v.mu.Unlock()

	for _, latest := range v.latest {
		latest.cancel()
	}
}

func (v *view) await(ctx context.Context) (Listing, error) {
	select {
	case <-v.done:
		return v.listing, v.err
	case <-ctx.Done():
		return Listing{}, ctx.Err()
	}
}

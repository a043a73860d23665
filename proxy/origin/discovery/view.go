package discovery

import (
	"context"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"srsx/lb"
	"srsx/proxy/panics"
)

// A list of streams costs an origin time for each stream, and SRS has one thread. So a peer sends each origin one
// request at a time, and all who ask share its answer or its error.

// views has this peer's latest list of each origin. The zero value is ready.
type views struct {
	requests singleflight.Group // by keyOf
	latest   sync.Map           // of *view by keyOf, for viewTime
}

// view is the result of one request. It does not change.
type view struct {
	listing Listing
	err     error
}

type fetchFunc func(context.Context) (Listing, error)

// keyOf names one run of an origin.
func keyOf(o lb.Origin) string { return fmt.Sprint(o.ID, o.Incarnation) }

// recent returns an answer that is at most viewTime old. The caller must not change it.
func (v *views) recent(ctx context.Context, o lb.Origin, fetch fetchFunc) (Listing, error) {
	stored, _ := v.latest.Load(keyOf(o))
	if latest, isKnown := stored.(*view); isKnown {
		return latest.listing, latest.err
	}

	// The request outlives an encoder that gives up, or the next one would have to repeat it.
	return v.next(ctx, o, func(context.Context) (Listing, error) { return fetch(context.WithoutCancel(ctx)) })
}

// next returns the answer to the request that is in flight, or to a new one.
func (v *views) next(ctx context.Context, o lb.Origin, fetch fetchFunc) (Listing, error) {
	key := keyOf(o)

	answered := v.requests.DoChan(key, func() (any, error) {
		result := new(view)
		result.err = panics.Call(func() (err error) {
			result.listing, err = fetch(ctx)
			return err
		})

		v.latest.Store(key, result)
		time.AfterFunc(viewTime, func() { v.latest.CompareAndDelete(key, result) })

		return result.listing, result.err
	})

	select {
	case answer := <-answered:
		listing, _ := answer.Val.(Listing)
		return listing, answer.Err
	case <-ctx.Done():
		return Listing{}, ctx.Err()
	}
}

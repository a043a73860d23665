package fetch

import (
	"context"
	"errors"
	"time"

	"srsx/lb/jobs"
	"srsx/proxy/http/hls/admit"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/http/hls/store"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/panics"
	"srsx/proxy/transport/http1"
)

// list returns the origin's playlist, or nil if it has none that a handoff can use.
func (r *reader) list(ctx context.Context, timeout time.Duration) (*listing, error) {
	text, err := r.mediaPlaylist(ctx, timeout)
	return parseListing(string(text)), err
}

// playlistChange is a new state of an origin's playlist.
type playlistChange struct {
	listing *listing // nil: the origin has dropped it
	seen    time.Time
}

// watch reports each change until ctx ends. If last is nil, the origin's first answer is no change:
// nothing says when those segments were written.
func (r *reader) watch(ctx context.Context, last *listing) <-chan playlistChange {
	changes := make(chan playlistChange)
	go func() {
		defer panics.Recover(nil)
		if last == nil {
			last, _ = r.list(ctx, originDelay) // MediaMTX answers when its first segment is complete, which is a change
		}

		asked := time.Now()
		for jobs.Sleep(ctx, pollInterval-time.Since(asked)) {
			asked = time.Now()
			l, err := r.list(ctx, r.fetcher.Client.Timeout)
			if errors.Is(err, admit.ErrOtherFormat) {
				return // each poll would open a session there
			}
			if errors.Is(err, http1.ErrTimeout) || l.next() == last.next() {
				continue
			}
			last = l
			select {
			case changes <- playlistChange{l, time.Now()}:
			case <-ctx.Done():
			}
		}
	}()
	return changes
}

// keep makes the store download a segment.
func (r *reader) keep(segment *m3u8.Segment) *store.File {
	section := link.Section{Origin: route.FingerprintOf(r.origin), Run: r.run}

	return r.fetcher.Store.Fetch(&store.Listing{Source: r.Source, Origin: r.origin, Section: section}, segment)
}

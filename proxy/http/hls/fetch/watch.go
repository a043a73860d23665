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

// keep makes the store download a segment. The result may be nil.
func (r *reader) keep(segment *m3u8.Segment) *store.File {
	section := link.Section{Origin: route.FingerprintOf(r.origin), Run: r.run}

	return r.fetcher.Store.Fetch(&store.Listing{Source: r.Source, Origin: r.origin, Section: section}, segment)
}

// download is a segment in the store, with a copy of its body.
type download struct {
	file *store.File
	body []byte // nil: it is private, has found no room, or has broken off
}

// startDownload fetches a segment in the background. Its memory counts until ctx ends.
func (r *reader) startDownload(ctx context.Context, segment *m3u8.Segment) <-chan download {
	file := r.keep(segment) //nolint:contextcheck // a download outlives the handoff
	result := make(chan download, 1)

	go func() {
		defer panics.Recover(nil)
		defer close(result)

		if file != nil {
			result <- download{file, r.fetcher.readKept(ctx, file)}
		}
	}()

	return result
}

func (f *Fetcher) readKept(ctx context.Context, file *store.File) []byte {
	item := file.Open(ctx)
	if item == nil {
		return nil
	}
	defer item.Release()

	size := item.Size()
	fits := f.handoffMemory.TryAcquire(size)
	if !fits {
		return nil
	}

	context.AfterFunc(ctx, func() { f.handoffMemory.Release(size) })

	return store.ReadAll(ctx, item)
}

package handoff

import (
	"context"
	"errors"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/http/hls/admit/session"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/http/hls/fetch"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/http/hls/store"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/panics"
	"srsx/proxy/transport/http1"
)

// segmentReader reads one side of a move. It is safe for concurrent use.
type segmentReader struct {
	*fetch.Reader

	manager *Manager
	run     int // in which players get these segments; see [continuity.Section]
}

func (m *Manager) newReader(of session.Source, at lb.Origin, run int) segmentReader {
	return segmentReader{Reader: m.Fetcher.NewReader(of, at), manager: m, run: run}
}

// list returns the origin's playlist, or nil if it has none that a handoff can use.
func (r *segmentReader) list(ctx context.Context, timeout time.Duration) (*listing, error) {
	text, err := r.MediaPlaylist(ctx, timeout)
	return parseListing(string(text)), err
}

// playlistChange is a new state of an origin's playlist.
type playlistChange struct {
	listing *listing // nil: the origin has dropped it
	seen    time.Time
}

// watch reports each change until ctx ends. If last is nil, the origin's first answer is no change:
// nothing says when those segments were written.
func (r *segmentReader) watch(ctx context.Context, last *listing) <-chan playlistChange {
	changes := make(chan playlistChange)
	go func() {
		defer panics.Recover(nil)
		if last == nil {
			last, _ = r.list(ctx, originDelay) // MediaMTX answers when its first segment is complete, which is a change
		}

		asked := time.Now()
		for jobs.Sleep(ctx, fetch.PollInterval-time.Since(asked)) {
			asked = time.Now()
			l, err := r.list(ctx, r.manager.Client.Timeout)
			if errors.Is(err, session.ErrOtherFormat) {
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
func (r *segmentReader) keep(segment *m3u8.Segment) *store.File {
	section := continuity.Section{Origin: route.FingerprintOf(r.Origin), Run: r.run}

	return r.manager.Store.Fetch(&store.Listing{Source: r.Source, Origin: r.Origin, Section: section}, segment)
}

// download is a segment in the store, with a copy of its body.
type download struct {
	file *store.File
	body []byte // nil: it is private, has found no room, or has broken off
}

// startDownload fetches a segment in the background. Its memory counts until ctx ends.
func (r *segmentReader) startDownload(ctx context.Context, segment *m3u8.Segment) <-chan download {
	file := r.keep(segment)
	result := make(chan download, 1)

	go func() {
		defer panics.Recover(nil)
		defer close(result)

		if file != nil {
			result <- download{file, r.manager.read(ctx, file)}
		}
	}()

	return result
}

func (m *Manager) read(ctx context.Context, file *store.File) []byte {
	item := file.Open(ctx)
	if item == nil {
		return nil
	}
	defer item.Release()

	size := item.Size()
	fits := m.memory.TryAcquire(size)
	if !fits {
		return nil
	}

	context.AfterFunc(ctx, func() { m.memory.Release(size) })

	return store.ReadAll(ctx, item)
}

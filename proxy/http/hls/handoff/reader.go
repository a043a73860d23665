package handoff

import (
	"context"
	"errors"
	"net/url"
	"slices"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/http/hls/admit"
	"srsx/proxy/http/hls/admit/session"
	"srsx/proxy/http/hls/fetch"
	"srsx/proxy/http/hls/link/params"
	"srsx/proxy/http/hls/route"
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

// saveRecent saves the segments that players may still need before one that is saved already.
func (r *segmentReader) saveRecent(ctx context.Context, l *listing, saved int) {
	defer panics.Recover(nil)
	end := saved - l.Segments[0].Sequence
	for _, s := range slices.Backward(l.Segments[max(end+1-segmentsBehind, 0):end]) {
		// The other half is for the segments at seams, which no player has fetched yet.
		r.manager.saved.put(r.download(ctx, s.URI, savedLimit()/2))
	}
}

// startDownload runs download in the background. If ctx ends before the result is received, its memory is
// freed and the channel yields a segment without a body.
func (r *segmentReader) startDownload(ctx context.Context, uri string) <-chan Segment {
	result := make(chan Segment)
	go func() {
		defer panics.Recover(nil)
		defer close(result)

		file := r.download(ctx, uri, savedLimit())
		select {
		case result <- file:
		case <-ctx.Done():
			r.manager.saved.release(file.size)
		}
	}()

	return result
}

// download fetches a segment if all viewers may have it and it fits within limit. Otherwise the
// result has no body. Pass it to [savedSegments.put].
func (r *segmentReader) download(ctx context.Context, uri string, limit int64) (file Segment) {
	u, err := (&url.URL{Path: r.URL.Path, RawPath: r.URL.RawPath}).Parse(uri)
	if err != nil || u.Host != "" || u.Scheme != "" {
		return file
	}

	response, err := r.Get(ctx, *u, r.manager.Client.Timeout, "Authorization", "Cookie")
	if err != nil {
		return file
	}
	defer response.Close()

	if slices.ContainsFunc(response.Header, admit.ForbidsSharing) {
		return file
	}

	file.key = r.manager.savedKey(route.FingerprintOf(r.Origin), r.Host, u.Path, params.WithRun(u.RawQuery, r.run))
	file.ContentType = response.Header.Get("Content-Type")
	file.Body, file.size = r.manager.saved.read(response, limit)
	return file
}

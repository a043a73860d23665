package hls

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/origin/kind"
	"srsx/proxy/panics"
	"srsx/proxy/transport/http1"
)

// originReader fetches a playlist and its segments from one origin, as a viewer has done. It is safe
// for concurrent use.
type originReader struct {
	source

	server *Server
	origin lb.Origin
	run    int        // in which players get these segments; see [continuity.Section]
	client netip.Addr // zero unless it reads for one viewer
}

// playlistChange is a new state of an origin's playlist.
type playlistChange struct {
	listing *listing // nil: the origin has dropped it
	seen    time.Time
}

// watch reports each change until ctx ends. If last is nil, the origin's first answer is no change:
// nothing says when those segments were written.
func (r *originReader) watch(ctx context.Context, last *listing) <-chan playlistChange {
	changes := make(chan playlistChange)
	go func() {
		defer panics.Recover(nil)
		if last == nil {
			const timeout = time.Second // MediaMTX answers when its first segment is complete, which is a change
			last, _ = r.list(ctx, timeout)
		}
		poll := time.NewTicker(handoffPoll)
		defer poll.Stop()
		for {
			select {
			case <-poll.C:
			case <-ctx.Done():
				return
			}
			l, err := r.list(ctx, r.server.config.Client.Timeout)
			if errors.Is(err, errOtherFormat) {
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

// list returns the origin's playlist, or nil if it has none that a handoff can use.
func (r *originReader) list(ctx context.Context, timeout time.Duration) (*listing, error) {
	substitute := r.reopenSubstitute(ctx, timeout)
	if substitute == nil {
		text, err := r.readPlaylist(ctx, timeout)
		if contextQuery(text, r.url.Path) != "" && r.url.Query().Has(paramContext) { // see errNewContext
			text, err = r.readPlaylist(ctx, timeout)
		}
		if errors.Is(err, http1.ErrTimeout) {
			return nil, err
		}
		if err == nil && !m3u8.IsMaster(text) {
			return parseListing(string(text)), nil
		}

		substitute, err = r.openSubstitute(ctx, nil, timeout)
		if err != nil {
			return nil, err
		}
	}
	defer substitute.Close()

	text, err := readPlaylist(substitute)
	return parseListing(string(text)), err
}

func (r *originReader) readPlaylist(ctx context.Context, timeout time.Duration) ([]byte, error) {
	if isAddressOf(r.tracked.Stream, &r.url, namedPlaylist) && r.server.profileOf(r.origin).Playlists == kind.InFolder {
		return nil, http1.StatusError(http.StatusNotFound) // it would be a file of another stream
	}

	response, err := r.get(ctx, r.url, timeout)
	if err != nil {
		return nil, err
	}
	defer response.Close()
	return readPlaylist(response)
}

// saveRecent saves the segments that players may still need before one that is saved already.
func (r *originReader) saveRecent(ctx context.Context, l *listing, saved int) {
	defer panics.Recover(nil)
	end := saved - l.Segments[0].Sequence
	for _, s := range slices.Backward(l.Segments[max(end+1-segmentsBehind, 0):end]) {
		// The other half is for the segments at seams, which no player has fetched yet.
		r.server.saved.put(r.download(ctx, s.URI, maxSaved/2))
	}
}

// get returns the origin's response if that is 200. The caller must close it.
func (r *originReader) get(ctx context.Context, file url.URL, timeout time.Duration, omit ...string) (*http1.Response, error) {
	response, err := r.do(ctx, file, timeout, omit...)
	if err != nil {
		return nil, err
	}
	if response.Status != http.StatusOK {
		response.Close()
		return nil, http1.StatusError(response.Status)
	}
	return response, nil
}

// do sends a request without conditions and without the header fields in omit.
func (r *originReader) do(ctx context.Context, file url.URL, timeout time.Duration, omit ...string) (*http1.Response, error) {
	if len(r.origin.Endpoints.HTTP) == 0 {
		return nil, proxy.ErrNotServed
	}
	header := r.header.Clone()
	maps.DeleteFunc(header, func(name string, _ []string) bool {
		return strings.HasPrefix(name, "If-") || slices.Contains(omit, name)
	})
	out := &http1.OriginRequest{Request: http.Request{URL: &file, Host: r.host, Header: header}, Timeout: timeout, Origin: r.origin.ID}
	return r.server.config.Client.Do(ctx, nil, r.origin.Endpoints.HTTP[0], out)
}

// download fetches a segment if all viewers may have it and it fits within limit. Otherwise the
// result has no body. Pass it to [savedSegments.put].
func (r *originReader) download(ctx context.Context, uri string, limit int64) (file savedSegment) {
	u, err := (&url.URL{Path: r.url.Path, RawPath: r.url.RawPath}).Parse(uri)
	if err != nil || u.Host != "" || u.Scheme != "" {
		return file
	}
	response, err := r.get(ctx, *u, r.server.config.Client.Timeout, "Authorization", "Cookie")
	if err != nil {
		return file
	}
	defer response.Close()
	if slices.ContainsFunc(response.Header, forbidsSharing) {
		return file
	}
	file.key = r.server.savedKey(fingerprintOf(r.origin), r.host, u.Path, withRun(u.RawQuery, r.run))
	file.contentType = response.Header.Get("Content-Type")
	file.body, file.size = r.server.saved.read(response, limit)
	return file
}

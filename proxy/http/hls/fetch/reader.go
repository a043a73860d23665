package fetch

import (
	"context"
	"errors"
	"net/http"
	"net/netip"
	"net/url"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/gate/permits"
	"srsx/proxy/http/hls/admit"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/store"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/origin/kind"
	"srsx/proxy/panics"
	"srsx/proxy/transport/http1"
)

// reader fetches a playlist and its segments from one origin, as a viewer has done. It is safe for concurrent use.
type reader struct {
	store.Listing

	fetcher *Fetcher
	client  netip.Addr // zero unless it reads for one viewer
}

// readerLike returns a reader that probes with the header of another request.
func (f *Fetcher) readerLike(out *http1.OriginRequest, at lb.Origin) *reader {
	return &reader{Listing: store.Listing{Source: admit.Source{Permit: permits.Probe(), URL: *out.URL, Host: out.Host, Header: out.Header}, Origin: at}, fetcher: f}
}

// list returns the origin's media playlist or its substitute, or nil if a handoff can use neither.
// The timeout is for each request.
func (r *reader) list(ctx context.Context, timeout time.Duration) (*listing, error) {
	substitute := r.reopenSubstitute(ctx, timeout)
	if substitute == nil {
		text, readErr := r.readPlaylist(ctx, timeout)
		if errors.Is(readErr, http1.ErrTimeout) {
			return nil, readErr
		}
		if readErr == nil && !m3u8.IsMaster(text) {
			return parseListing(string(r.withinShow(ctx, text, &r.URL))), nil
		}

		var err error
		substitute, err = r.openSubstitute(ctx, nil, timeout)
		if err != nil {
			return nil, errors.Join(readErr, err)
		}
	}
	defer substitute.Close()

	text, err := ReadPlaylist(substitute)

	return parseListing(string(text)), err
}

// readPlaylist returns the text at the reader's address. SRS answers an hls_ctx that it does not know with a master
// playlist, and knows it from then on.
func (r *reader) readPlaylist(ctx context.Context, timeout time.Duration) ([]byte, error) {
	if link.IsAddressOf(r.Tracked.Stream, &r.URL, link.NamedPlaylist) && r.fetcher.Streams.ProfileOf(r.Origin).Playlists == kind.InFolder {
		return nil, http1.StatusError(http.StatusNotFound) // it would be a file of another stream
	}

	for try := 1; ; try++ {
		response, err := r.Get(ctx, r.fetcher.Client, r.URL, timeout, "")
		if err != nil {
			return nil, err
		}
		if response.Status != http.StatusOK {
			response.Close()
			return nil, http1.StatusError(response.Status)
		}

		text, err := ReadPlaylist(response)
		response.Close()

		isNewContext := contextQuery(text, r.URL.Path) != "" && r.URL.Query().Has(link.ContextParam)
		if !isNewContext || try > 1 {
			return text, err
		}
	}
}

// statusOf returns the origin's status for a playlist.
func (r *reader) statusOf(ctx context.Context, file url.URL, timeout time.Duration) (int, error) {
	response, err := r.open(ctx, file, timeout)
	if err != nil {
		return 0, err
	}
	defer response.Close()

	return response.Status, nil
}

// open returns any response, after it has passed MediaMTX's check for cookies. The caller must close it.
func (r *reader) open(ctx context.Context, file url.URL, timeout time.Duration) (*http1.Response, error) {
	response, err := r.Get(ctx, r.fetcher.Client, file, timeout, "")
	if err != nil || cookieCheckOf(response) == "" {
		return response, err
	}

	file.RawQuery = link.JoinQuery(file.RawQuery, cookieCheckOf(response))
	response.Close()

	return r.Get(ctx, r.fetcher.Client, file, timeout, "")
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

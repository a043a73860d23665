package fetch

import (
	"context"
	"errors"
	"net/http"
	"net/netip"
	"net/url"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/http/hls/admit"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/origin/kind"
	"srsx/proxy/origin/mediamtx"
	"srsx/proxy/transport/http1"
)

// reader fetches a playlist and its segments from one origin, as a viewer has done. It is safe for concurrent use.
type reader struct {
	admit.Source

	fetcher *Fetcher
	origin  lb.Origin
	client  netip.Addr // zero unless it reads for one viewer
	run     int        // in which players get the segments of a handoff; see [link.Section]
}

// readerLike returns a reader that asks with the header of another request.
func (f *Fetcher) readerLike(out *http1.OriginRequest, at lb.Origin) *reader {
	return &reader{Source: admit.Source{URL: *out.URL, Host: out.Host, Header: out.Header}, fetcher: f, origin: at}
}

// mediaPlaylist returns the origin's media playlist, or its substitute. The timeout is for each request.
func (r *reader) mediaPlaylist(ctx context.Context, timeout time.Duration) ([]byte, error) {
	substitute := r.reopenSubstitute(ctx, timeout)
	if substitute == nil {
		text, err := r.readPlaylist(ctx, timeout)
		if errors.Is(err, http1.ErrTimeout) {
			return nil, err
		}
		if err == nil && !m3u8.IsMaster(text) {
			return r.withinShow(ctx, text, &r.URL), nil
		}

		substitute, err = r.openSubstitute(ctx, nil, timeout)
		if err != nil {
			return nil, err
		}
	}
	defer substitute.Close()

	return ReadPlaylist(substitute)
}

// readPlaylist returns the text at the reader's address. SRS answers an hls_ctx that it does not know with a master
// playlist, and knows it from then on.
func (r *reader) readPlaylist(ctx context.Context, timeout time.Duration) ([]byte, error) {
	if link.IsAddressOf(r.Tracked.Stream, &r.URL, link.NamedPlaylist) && r.fetcher.Streams.ProfileOf(r.origin).Playlists == kind.InFolder {
		return nil, http1.StatusError(http.StatusNotFound) // it would be a file of another stream
	}

	for try := 1; ; try++ {
		response, err := r.get(ctx, r.URL, timeout)
		if err != nil {
			return nil, err
		}

		text, err := ReadPlaylist(response)
		response.Close()

		isNewContext := contextQuery(text, r.URL.Path) != "" && r.URL.Query().Has(link.ContextParam)
		if !isNewContext || try > 1 {
			return text, err
		}
	}
}

// get returns the origin's response if that is 200. The caller must close it.
func (r *reader) get(ctx context.Context, file url.URL, timeout time.Duration) (*http1.Response, error) {
	response, err := r.do(ctx, file, timeout, "")
	if err != nil {
		return nil, err
	}
	if response.Status != http.StatusOK {
		response.Close()
		return nil, http1.StatusError(response.Status)
	}
	return response, nil
}

// open returns any response, after it has passed MediaMTX's check for cookies. The caller must close it.
func (r *reader) open(ctx context.Context, file url.URL, timeout time.Duration) (*http1.Response, error) {
	response, err := r.do(ctx, file, timeout, "")
	if err != nil || !isCookieCheck(response) {
		return response, err
	}

	response.Close()
	file.RawQuery = link.JoinQuery(file.RawQuery, mediamtx.CookieCheck)

	return r.do(ctx, file, timeout, "")
}

func (r *reader) do(ctx context.Context, file url.URL, timeout time.Duration, byteRange string) (*http1.Response, error) {
	if len(r.origin.Endpoints.HTTP) == 0 {
		return nil, proxy.ErrNotServed
	}

	return r.fetcher.Client.Do(ctx, nil, r.origin.Endpoints.HTTP[0], r.Request(file, r.origin, timeout, byteRange))
}

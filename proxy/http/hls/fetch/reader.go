package fetch

import (
	"context"
	"errors"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/http/hls/admit/session"
	"srsx/proxy/http/hls/link/filename"
	"srsx/proxy/http/hls/link/params"
	"srsx/proxy/http/hls/playlist"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/origin/kind"
	"srsx/proxy/transport/http1"
)

// Reader fetches a playlist and its segments from one origin, as a viewer has done. It is safe
// for concurrent use.
type Reader struct {
	session.Source

	fetcher *Fetcher
	Origin  lb.Origin
	client  netip.Addr // zero unless it reads for one viewer
}

// NewReader returns a reader of a playlist at an origin.
func (f *Fetcher) NewReader(of session.Source, at lb.Origin) *Reader {
	return &Reader{Source: of, fetcher: f, Origin: at}
}

// MediaPlaylist returns the origin's media playlist, or its substitute. The timeout is for each request.
func (r *Reader) MediaPlaylist(ctx context.Context, timeout time.Duration) ([]byte, error) {
	substitute := r.reopenSubstitute(ctx, timeout)
	if substitute == nil {
		text, err := r.readPlaylist(ctx, timeout)
		if playlist.ContextQuery(text, r.URL.Path) != "" && r.URL.Query().Has(params.Context) { // see errNewContext
			text, err = r.readPlaylist(ctx, timeout)
		}
		if errors.Is(err, http1.ErrTimeout) {
			return nil, err
		}
		if err == nil && !m3u8.IsMaster(text) {
			return text, nil
		}

		substitute, err = r.openSubstitute(ctx, nil, timeout)
		if err != nil {
			return nil, err
		}
	}
	defer substitute.Close()

	return r.readShow(substitute)
}

// readShow returns a playlist without the segments of earlier shows.
func (r *Reader) readShow(response *http1.Response) ([]byte, error) {
	f := r.fetcher
	err := f.hideEarlierShows(response, r.Tracked, &r.Origin, f.Streams.Shows.Find(r.Tracked.Show))
	if err != nil {
		return nil, err
	}

	return playlist.Read(response)
}

func (r *Reader) readPlaylist(ctx context.Context, timeout time.Duration) ([]byte, error) {
	if filename.IsAddressOf(r.Tracked.Stream, &r.URL, filename.NamedPlaylist) && r.fetcher.Streams.ProfileOf(r.Origin).Playlists == kind.InFolder {
		return nil, http1.StatusError(http.StatusNotFound) // it would be a file of another stream
	}

	response, err := r.Get(ctx, r.URL, timeout)
	if err != nil {
		return nil, err
	}
	defer response.Close()
	return r.readShow(response)
}

// Get returns the origin's response if that is 200. The caller must close it.
func (r *Reader) Get(ctx context.Context, file url.URL, timeout time.Duration) (*http1.Response, error) {
	response, err := r.do(ctx, file, timeout)
	if err != nil {
		return nil, err
	}
	if response.Status != http.StatusOK {
		response.Close()
		return nil, http1.StatusError(response.Status)
	}
	return response, nil
}

// do sends a request without conditions. The caller must close the response.
func (r *Reader) do(ctx context.Context, file url.URL, timeout time.Duration) (*http1.Response, error) {
	if len(r.Origin.Endpoints.HTTP) == 0 {
		return nil, proxy.ErrNotServed
	}
	header := r.Header.Without(func(name string) bool { return strings.HasPrefix(name, "If-") })
	out := &http1.OriginRequest{URL: &file, Host: r.Host, Header: header, Timeout: timeout, Origin: r.Origin.ID}
	return r.fetcher.Client.Do(ctx, nil, r.Origin.Endpoints.HTTP[0], out)
}

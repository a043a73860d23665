package fetch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/http/hls/admit/session"
	"srsx/proxy/http/hls/link/filename"
	"srsx/proxy/http/hls/link/hint"
	"srsx/proxy/http/hls/link/params"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/origin/fingerprint"
	"srsx/proxy/transport/http1"
)

// IsLost reports whether a 404 comes from another origin than the one that wrote the segment.
func IsLost(h hint.Hint, asked lb.Origin, status int) bool {
	return status == http.StatusNotFound && h.Origin != fingerprint.Full{} && h.Origin != route.FingerprintOf(asked)
}

// fetchNow sends a request to the origin that a hint names, else to that of the session. If the dial
// fails, it retries where the session leads. The caller must close the response.
func (f *Fetcher) fetchNow(ctx context.Context, via *session.Session, h hint.Hint, out *http1.OriginRequest) (*http1.Response, lb.Origin, error) {
	const maxTries = 3
	origin, hinted := f.originFor(via, h)
	for try := 1; ; try++ {
		if len(origin.Endpoints.HTTP) == 0 {
			return nil, origin, proxy.ErrNotServed
		}

		if !hinted && f.isOtherWriter(via, h, origin) && !params.HasHint(out.URL.RawQuery) {
			return nil, origin, session.ErrSegmentLost
		}

		out.Origin = origin.ID
		response, err := f.Client.Do(ctx, via.Session, origin.Endpoints.HTTP[0], out)
		if err == nil && response.IsShutdownPage() {
			response.Close()
			response = nil
			err = fmt.Errorf("%w: %w", http1.ErrDial, proxy.ErrUpstreamStops)
		}

		switch {
		case f.isRefusal(ctx, via, origin, out, err):
			return nil, origin, proxy.ErrRefused
		case !errors.Is(err, http1.ErrDial), ctx.Err() != nil:
			return response, origin, err
		case try == maxTries:
			return nil, origin, http1.OriginFailure(err)
		case !hinted:
			err = via.Unreachable(ctx, err)
			if err != nil {
				return nil, origin, err
			}
		}

		origin = via.Origin()
		hinted = false
	}
}

// isRefusal reports whether a healthy origin has closed the connection at a viewer's first request. SRS before 8.0
// does so if its hook on_play refuses the viewer.
func (f *Fetcher) isRefusal(ctx context.Context, via *session.Session, asked lb.Origin, out *http1.OriginRequest, err error) bool {
	if !errors.Is(err, io.ErrUnexpectedEOF) || filename.KindOf(out.URL.Path) != filename.Playlist {
		return false
	}

	isFirst := !params.Query(out.URL.RawQuery).Has(params.Context)

	return isFirst && asked.ID == via.Origin().ID && f.Client.IsHealthy(ctx, via.Session)
}

// isOtherWriter reports whether an origin has taken over from the one that a hint names. It uses the
// same file names for other media.
func (f *Fetcher) isOtherWriter(via *session.Session, h hint.Hint, origin lb.Origin) bool {
	if !h.Fresh || h.Located {
		return false
	}

	writer, known := f.Streams.FindOrigin(h.Origin)
	if left := via.FormerOrigin(); left != nil && left.Fingerprint == h.Origin {
		writer.ID = left.ID
		known = true
	}

	placement, _, _ := f.Streams.Finder.Lookup(via.Stream())
	hasPublisher := placement.Publishing || via.WasPublished()
	return known && writer.ID != origin.ID && hasPublisher && placement.Origin == origin.ID
}

// originFor returns the origin of a fresh hint while it is up, else that of the session.
func (f *Fetcher) originFor(via *session.Session, h hint.Hint) (origin lb.Origin, hinted bool) {
	origin = via.Origin()
	if !h.Fresh || h.Origin == via.FingerprintOf(&origin) {
		return origin, h.Fresh
	}
	if other, found := f.Streams.FindOrigin(h.Origin); found && other.State != lb.Down {
		return other, true
	}
	return origin, false
}

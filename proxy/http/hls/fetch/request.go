package fetch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"path"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/show"
	"srsx/proxy/http/hls/admit"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/media/mpd"
	"srsx/proxy/origin/detect"
	"srsx/proxy/origin/fingerprint"
	"srsx/proxy/transport/http1"
)

// Asker is the one in whose name an origin is asked: a viewer of a proxy, or an edge for all its viewers.
type Asker interface {
	// NewRequest returns the request for a file, which goes through a session.
	NewRequest(via *admit.Session, file *url.URL, query string) *http1.OriginRequest
}

// Request is a request for a file.
type Request struct {
	Fetcher *Fetcher
	Asker   Asker
	Via     *admit.Session // leads to the origin
	File    *url.URL       // only its path counts
	Query   string
	Hint    link.Hint
	Client  netip.Addr // pays for a search
	ShowRef route.ShowRef

	// See originsession.go.
	SessionKey Key    // zero: the origin's session is left to the viewer
	EntryQuery string // opens one

	// IsLocated is a result: a search has led to another origin than that of the session.
	IsLocated bool

	out       *http1.OriginRequest // the last that was sent
	byteRange string               // of a download that is resumed
}

// Segment returns the response for any file but a playlist, and its show. The caller must close the response.
func (r *Request) Segment(ctx context.Context) (*http1.Response, lb.Origin, show.Show, error) {
	r.prepare(r.Query)

	response, origin, err := r.sendInSession(ctx, r.Query)
	if errors.Is(err, admit.ErrSegmentLost) && isTrackSegment(r.File.Path) {
		r.Fetcher.awaitNextPlaylist(ctx, r.Via)
	}
	if err != nil {
		return nil, origin, show.Show{}, err
	}

	of := r.Fetcher.Streams.TakeShow(response, r.ShowRef)

	err = r.checkSegment(response.Status, origin)
	if err != nil {
		response.Close()
		return nil, origin, of, err
	}

	return response, origin, of, nil
}

// Resume is Segment for the rest of a broken download.
func (r *Request) Resume(ctx context.Context, byteRange string) (*http1.Response, error) {
	r.byteRange = byteRange
	response, _, _, err := r.Segment(ctx)

	return response, err
}

// checkSegment returns an error if an origin's answer is not about the file that the viewer may have.
func (r *Request) checkSegment(status int, asked lb.Origin) error {
	if status == http.StatusNotFound && r.Hint.Origin != (fingerprint.Full{}) && r.Hint.Origin != route.FingerprintOf(asked) {
		return admit.ErrSegmentLost
	}
	if status >= http.StatusBadRequest || r.Hint.IsForOneFile() || link.MayBeRecording(r.File.Path) {
		return nil
	}

	// Without its own link, a file of a show needs a playlist or a manifest that lists it.
	f := r.Fetcher
	latest := f.Streams.LatestShow(r.ShowRef)
	name := path.Base(identify.RawPath(r.File))
	isInManifest := func(m *mpd.Manifest) bool {
		return m.Lists(name, latest.Began) || m.Lists(path.Base(r.File.Path), latest.Began)
	}
	isListed := func(in admit.Source) bool {
		return in.Tracked.Show == latest.ID && f.Playlists.Lists(in.Tracked, route.FingerprintOf(asked), name)
	}

	if latest == (show.Show{}) || slices.ContainsFunc(r.Via.Sources.All(), isListed) ||
		slices.ContainsFunc(f.manifestsOf(r.Via.Key.Stream, asked, latest.ID), isInManifest) {
		return nil
	}

	return admit.ErrNotListed
}

// prepare builds the request that is sent next. It allows for the time that an origin may hold a blocking reload or an
// announced part.
func (r *Request) prepare(query string) {
	r.out = r.Asker.NewRequest(r.Via, r.File, r.withSecret(query))

	isPlaylist := link.KindOf(r.File.Path) == link.Playlist
	if isPlaylist {
		r.out.Header.Del("Range", "If-Range") // hints move the bytes
	} else if r.byteRange != "" {
		r.out.Header.Set("Range", r.byteRange)
	}

	if !isPlaylist || strings.Contains(query, link.SegmentParam+"=") {
		r.Via.AllowBlocking(r.out)
	}
}

// isStarting reports whether the file is of a channel that has just been started for its viewers.
func (r *Request) isStarting() bool {
	return r.Fetcher.IsStarting != nil && r.Fetcher.IsStarting(r.Via.Key.Stream)
}

// isTrackSegment reports whether a file is fMP4 from MediaMTX, which has a playlist for each track.
func isTrackSegment(file string) bool {
	return path.Ext(file) == ".mp4" && detect.Any().FolderFiles.Has(path.Base(file))
}

// awaitNextPlaylist delays the refusal of a lost segment until a session's new origin has a playlist, for
// up to firstPlaylistTimeout. hls.js skips any number of segments that have a successor, but stops for good
// if its seventh error in a row is at the playlist's end. With two tracks, that takes only four segments.
func (f *Fetcher) awaitNextPlaylist(ctx context.Context, via *admit.Session) {
	ctx, cancel := context.WithTimeout(ctx, firstPlaylistTimeout)
	defer cancel()

	isAwaited := func(playlist admit.Source) bool { return f.hasFallback(&playlist.Tracked, via) }
	for slices.ContainsFunc(via.Sources.All(), isAwaited) {
		if !jobs.Sleep(ctx, pollInterval) {
			return
		}
	}
}

// ChallengeField asks for a login (RFC 9110 section 11.6.1).
const ChallengeField = "Www-Authenticate"

// IsDenial reports whether a status refuses the client, and not the file.
func IsDenial(status int) bool {
	return status == http.StatusUnauthorized || status == http.StatusForbidden
}

// IsRedirect reports whether a status sends the client to its Location (RFC 9110 section 15.4).
func IsRedirect(status int) bool {
	return status > http.StatusMultipleChoices && status <= http.StatusPermanentRedirect && status != http.StatusNotModified
}

// ask sends the request to the origin that a hint names, else to that of the session. If the dial
// fails, it retries where the session leads. The caller must close the response.
func (r *Request) ask(ctx context.Context, h link.Hint) (*http1.Response, lb.Origin, error) {
	const maxTries = 3

	f := r.Fetcher
	via := r.Via
	out := r.out
	origin, hinted := f.originFor(via, h)
	for try := 1; ; try++ {
		if len(origin.Endpoints.HTTP) == 0 {
			return nil, origin, proxy.ErrNotServed
		}

		if !hinted && f.isOtherWriter(via, h, origin) && !link.HasHint(out.URL.RawQuery) {
			return nil, origin, admit.ErrSegmentLost
		}

		r.IsLocated = hinted && h.Located && origin.ID != via.Origin().ID
		out.Origin = origin.ID
		response, err := f.Client.Do(ctx, via.Permit(), via.Session, origin.Endpoints.HTTP[0], out)
		if err == nil && response.IsShutdownPage() {
			response.Close()
			response = nil
			err = fmt.Errorf("%w: %w", http1.ErrDial, proxy.ErrUpstreamStops)
		}

		switch {
		case f.isRefusal(ctx, via, origin, out, err):
			return nil, origin, proxy.ErrRefused
		case err == nil && link.KindOf(out.URL.Path) == link.Playlist:
			r.markOtherAddress(ctx, origin, response)
			return response, origin, nil
		case !errors.Is(err, http1.ErrDial), ctx.Err() != nil:
			return response, origin, err
		case try == maxTries:
			return nil, origin, http1.OriginFailure(err)
		case !hinted:
			via.Interrupted.Store(via.Key.IsPull)
			err = via.Unreachable(ctx, origin, err)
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
func (f *Fetcher) isRefusal(ctx context.Context, via *admit.Session, asked lb.Origin, out *http1.OriginRequest, err error) bool {
	if !errors.Is(err, io.ErrUnexpectedEOF) || link.KindOf(out.URL.Path) != link.Playlist {
		return false
	}

	isFirst := !link.Params(out.URL.RawQuery).Has(link.ContextParam)

	return isFirst && asked.ID == via.Origin().ID && f.Client.IsHealthy(ctx, via.Session)
}

// isOtherWriter reports whether an origin has taken over from the one that a hint names. It uses the
// same file names for other media.
func (f *Fetcher) isOtherWriter(via *admit.Session, h link.Hint, origin lb.Origin) bool {
	if !h.Fresh || h.Located {
		return false
	}

	writer, isGone := f.keeperOf(via.Key.Stream, h.Origin)
	if isGone {
		return true
	}

	known := writer.ID != ""
	if left := via.Former.Load(); left != nil && route.FingerprintOf(*left) == h.Origin {
		writer.ID = left.ID
		known = true
	}

	placement, _, _ := f.Streams.Finder.Lookup(via.Key.Stream)
	hasPublisher := placement.Publishing || via.Published.Load()
	return known && writer.ID != origin.ID && hasPublisher && placement.Origin == origin.ID
}

// originFor returns the origin of a fresh hint while it is up, else that of the session.
func (f *Fetcher) originFor(via *admit.Session, h link.Hint) (origin lb.Origin, hinted bool) {
	origin = via.Origin()
	if !h.Fresh || h.Origin == route.FingerprintOf(origin) {
		return origin, h.Fresh
	}
	if other, _ := f.keeperOf(via.Key.Stream, h.Origin); other.ID != "" && other.State != lb.Down {
		return other, true
	}
	return origin, false
}

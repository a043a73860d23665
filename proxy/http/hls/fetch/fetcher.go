// Package fetch is step 3 of an HLS request: it gets a file from the origin that has it, for packages relay and cached.
//
// A file without a publisher is searched for (locate.go). Kinds of origins name their playlists differently, so
// new viewers are redirected (layout.go), and connected ones get a substitute (substitute.go).
package fetch

import (
	"context"
	"errors"
	"net/http"

	"golang.org/x/sync/singleflight"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/channel/channelview"
	"srsx/proxy/http/hls/admit/session"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/http/hls/link/filename"
	"srsx/proxy/http/hls/link/hint"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/lru"
	"srsx/proxy/origin/advice"
	"srsx/proxy/origin/kind"
	"srsx/proxy/transport/http1"
)

// Config configures a [Fetcher]. Streams, Client and Playlists are required.
type Config struct {
	Streams   *route.Streams
	Client    *http1.Client
	Playlists *continuity.Tracker
	Adviser   *advice.Adviser
	// AwaitKind waits until a new origin has been asked for its kind.
	AwaitKind func(context.Context, lb.Origin)
	// IsStarting reports whether a stream has just been started for its viewers.
	IsStarting func(lb.Stream) bool
	// Visit returns the visit of a channel on demand at an origin that keeps old segments; see leftovers.go.
	Visit func(lb.Stream, lb.Origin) channelview.Visit
}

// Fetcher sends requests to origins. It is safe for concurrent use.
type Fetcher struct {
	Config

	playlistLocator, fileLocator *locator

	secrets     lru.Cache[Key, string]       // see originsession.go
	leftovers   lru.Cache[Key, leftovers]    // by playlist and visit
	substitutes lru.Cache[Key, playlistLink] // see substituteKey

	challenges  lru.Cache[Key, challenge] // by playlist
	challenging singleflight.Group
}

// New returns a fetcher.
func New(config Config) *Fetcher {
	f := &Fetcher{Config: config, playlistLocator: newLocator(), fileLocator: newLocator()}
	f.secrets = lru.New[Key, string](maxOriginSessions)
	f.substitutes = lru.New[Key, playlistLink](maxOriginSessions)
	f.leftovers = lru.New[Key, leftovers](maxLeftovers)
	f.challenges = lru.New[Key, challenge](maxChallenges)
	return f
}

// fetch is [Fetcher.fetchLive] that waits for the first playlist of a channel that its viewer has just
// started. An origin has none before the first segment is complete, and players give up after a 404.
// It also sets filename.OtherAddressField.
func (f *Fetcher) fetch(ctx context.Context, via *session.Session, h hint.Hint, out *http1.OriginRequest) (*http1.Response, lb.Origin, error) {
	for {
		response, origin, err := f.fetchLive(ctx, via, h, out)
		if errors.Is(err, session.ErrSegmentLost) && isTrackSegment(out.URL.Path) {
			f.awaitNextPlaylist(ctx, via)
		}
		if err != nil || filename.KindOf(out.URL.Path) != filename.Playlist {
			return response, origin, err
		}

		f.awaitLayout(ctx, origin, response.Status)
		if f.hasOtherAddress(ctx, via.Stream(), origin, out, response.Status) {
			response.Header.Set(filename.OtherAddressField, filename.OtherSuffix)
			return response, origin, nil
		}
		if f.hasOnePartPath(ctx, via.Stream(), origin, out, response.Status) {
			response.Header.Set(filename.OtherAddressField, filename.WithoutApp)
			return response, origin, nil
		}

		f.advise(ctx, via.Stream(), origin, out, response.Status)

		isMissing := response.Status == http.StatusNotFound
		if !isMissing || f.IsStarting == nil || !f.IsStarting(via.Stream()) {
			return response, origin, nil
		}

		response.Close()
		if !jobs.Sleep(ctx, PollInterval) {
			return nil, origin, context.Cause(ctx)
		}
	}
}

// advise tells the adviser whether an origin has a playlist at a stream's usual address.
func (f *Fetcher) advise(ctx context.Context, stream lb.Stream, o lb.Origin, out *http1.OriginRequest, status int) {
	if status == http.StatusOK {
		f.Adviser.Served(o, stream, kind.HLS)
	}
	if status == http.StatusNotFound && filename.IsOwnFile(stream, out.URL.Path) && filename.IsAddressOf(stream, out.URL, filename.NamedPlaylist) {
		f.Adviser.LacksPlaylist(ctx, o, stream)
	}
}

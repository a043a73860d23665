package fetch

import (
	"context"
	"encoding/hex"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/http/hls/admit/session"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/http/hls/link/params"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/origin/fingerprint"
	"srsx/proxy/origin/mediamtx"
	"srsx/proxy/session/identify"
)

// TrackedRequest names a playlist for the tracker. Requests with equal credentials and unlisted
// vhost are one audience. Peers exchange these names, so their form must not change.
func TrackedRequest(stream lb.Stream, u *url.URL, unlisted string, credentials ...string) continuity.Request {
	if unlisted != "" {
		credentials = append(credentials, unlisted)
	}
	sum := Digest(credentials...)
	return continuity.Request{
		Stream: stream, Playlist: stream.String() + " " + u.EscapedPath(), Audience: hex.EncodeToString(sum[:16]), Sent: time.Now(),
		Path: identify.RawPath(u),
	}
}

// FallbackForError returns the last playlist if a move can explain the error, else nil. A refused
// viewer never gets it.
func (f *Fetcher) FallbackForError(ctx context.Context, r continuity.Request, err error) []continuity.Section {
	if !session.IsOutage(err) || ctx.Err() != nil {
		return nil
	}

	if _, primary, isPlaced := f.Streams.Finder.Lookup(r.Stream); isPlaced {
		r.Asked = route.FingerprintOf(primary)
	}

	return f.Playlists.Failed(ctx, r)
}

// FallbackForStatus returns the last playlist if a move can explain an origin's status, else nil.
func (f *Fetcher) FallbackForStatus(ctx context.Context, r continuity.Request, origin fingerprint.Full,
	status int,
) []continuity.Section {
	switch status {
	case http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		r.Asked = origin
		return f.Playlists.Failed(ctx, r)
	case http.StatusNotFound, http.StatusInternalServerError:
		// MediaMTX drops the playlist with its publisher, and answers 500 to requests that were waiting.
		placement, _, _ := f.Streams.Finder.Lookup(r.Stream)
		r.Published = placement.Publishing
		return f.Playlists.Missing(ctx, r, origin)
	case http.StatusBadRequest: // a blocking reload that is far ahead
		return f.Playlists.Missing(ctx, r, origin)
	default:
		return nil
	}
}

// HasFallback reports whether the last playlist can stand in for one that a session's origin has yet
// to write.
func (f *Fetcher) HasFallback(r continuity.Request, via *session.Session) bool {
	return f.Playlists.Awaits(r, via.FingerprintOf(new(via.Origin())))
}

// isTrackSegment reports whether a file is fMP4 from MediaMTX, which has a playlist for each track.
func isTrackSegment(file string) bool {
	return path.Ext(file) == ".mp4" && mediamtx.IsFolderFile(path.Base(file))
}

// awaitNextPlaylist delays the refusal of a lost segment until a session's new origin has a playlist, for
// up to FirstPlaylistTimeout. hls.js skips any number of segments that have a successor, but stops for good
// if its seventh error in a row is at the playlist's end. With two tracks, that takes only four segments.
func (f *Fetcher) awaitNextPlaylist(ctx context.Context, via *session.Session) {
	ctx, cancel := context.WithTimeout(ctx, FirstPlaylistTimeout)
	defer cancel()

	isAwaited := func(playlist session.Source) bool { return f.HasFallback(playlist.Tracked, via) }
	for slices.ContainsFunc(via.Sources.All(), isAwaited) {
		if !jobs.Sleep(ctx, PollInterval) {
			return
		}
	}
}

// RenumberQuery translates delivery directives into the sequence numbers of a session's origin.
func (f *Fetcher) RenumberQuery(r continuity.Request, via *session.Session, query string) string {
	if !strings.Contains(query, params.DirectivePrefix) {
		return query
	}

	offset, renumbered, known := f.Playlists.Offset(r, via.FingerprintOf(new(via.Origin())))
	if known && !renumbered {
		return query
	}

	at := params.ReloadPosition(params.Query(query))
	query = params.Without(query, params.DirectivePrefix)
	if known && at != nil && at.Segment >= offset {
		at.Segment -= offset
		return params.WithReload(query, at)
	}
	return query
}

package hls

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/origin/fingerprint"
	"srsx/proxy/origin/mediamtx"
	"srsx/proxy/transport/http1"
)

// trackedRequest names a playlist for the tracker. Requests with equal credentials and unlisted
// vhost are one audience. Peers exchange these names, so their form must not change.
func trackedRequest(stream lb.Stream, u *url.URL, unlisted string, credentials ...string) continuity.Request {
	if unlisted != "" {
		credentials = append(credentials, unlisted)
	}
	sum := sha256.Sum256([]byte(strings.Join(credentials, separator)))
	return continuity.Request{
		Stream: stream, Playlist: stream.String() + " " + u.EscapedPath(), Audience: hex.EncodeToString(sum[:16]), Sent: time.Now(),
	}
}

// fallbackForError returns the last playlist if a move can explain the error, else nil. A refused
// viewer never gets it.
func (s *Server) fallbackForError(ctx context.Context, r continuity.Request, err error) []continuity.Section {
	if !isOutage(err) || ctx.Err() != nil {
		return nil
	}
	return s.playlists.Failed(ctx, r)
}

// isOutage reports whether a change of origins can cause the error.
func isOutage(err error) bool {
	outages := []error{proxy.ErrUnreachable, proxy.ErrMoved, proxy.ErrDrained, proxy.ErrRemoved, lb.ErrNoOrigin, lb.ErrUndecided}
	return mayHaveDied(err) || slices.ContainsFunc(outages, func(outage error) bool { return errors.Is(err, outage) })
}

// mayHaveDied reports whether the death of a connected origin can cause the error.
func mayHaveDied(err error) bool {
	return http1.IsOriginFailure(err) && !errors.Is(err, errPlaylistTooLong)
}

// fallbackForStatus returns the last playlist if a move can explain an origin's status, else nil.
func (s *Server) fallbackForStatus(ctx context.Context, r continuity.Request, origin fingerprint.Full,
	status int,
) []continuity.Section {
	switch status {
	case http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return s.playlists.Failed(ctx, r)
	case http.StatusNotFound, http.StatusInternalServerError:
		// MediaMTX drops the playlist with its publisher, and answers 500 to requests that were waiting.
		placement, _, _ := s.config.Finder.Lookup(r.Stream)
		r.Published = placement.Publishing
		return s.playlists.Missing(ctx, r, origin)
	case http.StatusBadRequest: // a blocking reload that is far ahead
		return s.playlists.Missing(ctx, r, origin)
	default:
		return nil
	}
}

// firstPlaylistTimeout bounds the wait for an origin that has not written a playlist yet. MediaMTX holds
// such a request until its first segment is complete, which may take longer than a player waits.
const firstPlaylistTimeout = 2 * time.Second

// hasFallback reports whether the last playlist can stand in for one that a session's origin has yet
// to write.
func (s *Server) hasFallback(r continuity.Request, via *session) bool {
	return s.playlists.Awaits(r, via.fingerprintOf(new(via.Origin())))
}

// isTrackSegment reports whether a file is fMP4 from MediaMTX, which has a playlist for each track.
func isTrackSegment(file string) bool {
	return path.Ext(file) == ".mp4" && mediamtx.IsFolderFile(path.Base(file))
}

// awaitNextPlaylist delays the refusal of a lost segment until a session's new origin has a playlist, for
// up to firstPlaylistTimeout. hls.js skips any number of segments that have a successor, but stops for good
// if its seventh error in a row is at the playlist's end. With two tracks, that takes only four segments.
func (s *Server) awaitNextPlaylist(ctx context.Context, via *session) {
	ctx, cancel := context.WithTimeout(ctx, firstPlaylistTimeout)
	defer cancel()

	isAwaited := func(playlist source) bool { return s.hasFallback(playlist.tracked, via) }
	for slices.ContainsFunc(via.sources.all(), isAwaited) {
		select {
		case <-ctx.Done():
			return
		case <-time.After(handoffPoll):
		}
	}
}

// renumberQuery translates delivery directives into the sequence numbers of a session's origin.
func (s *Server) renumberQuery(r continuity.Request, via *session, query string) string {
	if !strings.Contains(query, directivePrefix) {
		return query
	}
	offset, renumbered, known := s.playlists.Offset(r, via.fingerprintOf(new(via.Origin())))
	if known && !renumbered {
		return query
	}
	params, _ := url.ParseQuery(query) // other parameters may be malformed
	query = without(query, directivePrefix)
	if at := reloadPosition(params); known && at != nil && at.Segment >= offset {
		at.Segment -= offset
		return withReload(query, at)
	}
	return query
}

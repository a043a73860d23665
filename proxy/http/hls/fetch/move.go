package fetch

import (
	"context"
	"encoding/hex"
	"net/http"
	"net/url"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy/gate/identify"
	"srsx/proxy/http/hls/admit"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/origin/fingerprint"
)

// TrackedRequest names a playlist for the tracker. Requests with equal credentials and unlisted
// vhost are one audience. Peers exchange these names, so their form must not change.
func TrackedRequest(stream, master lb.Stream, u *url.URL, unlisted string, credentials ...string) continuity.Request {
	if unlisted != "" {
		credentials = append(credentials, unlisted)
	}
	sum := Digest(credentials...)
	return continuity.Request{
		Stream: stream, Master: master, Playlist: stream.String() + " " + u.EscapedPath(), Audience: hex.EncodeToString(sum[:16]), Sent: time.Now(),
		Path: identify.RawPath(u),
	}
}

// StandIn sets the last playlist if a move can explain the error of a poll, and otherwise returns that error. Do not
// call it for a refused viewer.
func (p *Poll) StandIn(ctx context.Context, err error) error {
	p.Close()

	if !admit.IsOutage(err) || ctx.Err() != nil {
		return err
	}

	p.Tracked.Sent = time.Now()
	var asked fingerprint.Full
	if _, primary, isPlaced := p.Fetcher.Streams.Finder.Lookup(p.Tracked.Stream); isPlaced {
		asked = route.FingerprintOf(primary)
	}

	p.Sections = p.lastPlaylist(ctx, asked, http.StatusBadGateway)
	if p.Sections == nil {
		return err
	}

	return nil
}

// lastPlaylist returns the last playlist if a move can explain an origin's status, else nil.
func (p *Poll) lastPlaylist(ctx context.Context, asked fingerprint.Full, status int) []link.Section {
	playlists := p.Fetcher.Playlists
	tracked := p.Tracked
	tracked.Asked = asked
	if p.Viewer != nil {
		tracked.Listed = p.Viewer.ListedAt(tracked.Playlist, tracked.Show)
	}

	if status == http.StatusNotFound && p.Via != nil && p.Via.Interrupted.Load() {
		status = http.StatusBadGateway
	}

	switch status {
	case http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return playlists.Missing(ctx, tracked, fingerprint.Full{})
	case http.StatusNotFound, http.StatusInternalServerError:
		// MediaMTX drops the playlist with its publisher, and answers 500 to requests that were waiting.
		tracked.Published = p.Fetcher.Streams.IsPublished(tracked.Stream)
		return playlists.Missing(ctx, tracked, tracked.Asked)
	case http.StatusBadRequest: // a blocking reload that is far ahead
		return playlists.Missing(ctx, tracked, tracked.Asked)
	default:
		return nil
	}
}

// hasFallback reports whether the last playlist can stand in for one that a session's origin has yet to write.
func (f *Fetcher) hasFallback(r *continuity.Request, via *admit.Session) bool {
	return f.Playlists.Status(*r, route.FingerprintOf(via.Origin())).IsAwaited
}

// originQuery returns the poll's query, with its delivery directives in the sequence numbers of the origin.
func (p *Poll) originQuery() string {
	query := link.WithReload(p.Query, p.Reload)
	if !strings.Contains(query, link.DirectivePrefix) {
		return query
	}

	status := p.Fetcher.Playlists.Status(p.Tracked, route.FingerprintOf(p.Via.Origin()))
	if status.IsKnown && !status.IsRenumbered {
		return query
	}

	at := link.ReloadPosition(link.Params(query))
	query = link.WithoutParams(query, link.DirectivePrefix)
	if status.IsKnown && at != nil && at.Segment >= status.Offset {
		at.Segment -= status.Offset
		return link.WithReload(query, at)
	}
	return query
}

package admit

import (
	"context"
	"net/http"
	"net/netip"
	"net/url"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/transport/http1"
)

// The renditions in a master playlist are often streams of their own, each at its own origin. A link to
// one keeps naming the master's stream, because that is what the viewer has permission for and what its
// session counts for. But the file comes from the rendition's origin, through a pull that all its
// viewers share. That pull follows the rendition when it moves.

// SourceOf returns the stream whose origin has a file that a playlist of another stream links to.
func (g *Gate) SourceOf(listedBy lb.Stream, file *url.URL) lb.Stream {
	isOwnSegment := link.KindOf(file.Path) != link.Playlist && link.IsNamedAfter(listedBy, file.Path)
	if isOwnSegment || link.IsOwnFile(listedBy, file.Path) {
		return listedBy
	}

	byName := &http.Request{URL: &url.URL{Path: file.Path, RawPath: file.RawPath}}
	if listedBy.VHost != lb.DefaultVHost {
		byName.Host = listedBy.VHost
	}

	own := g.Streams.StreamOf(&http1.Request{Request: byName})
	if g.Streams.IsPublished(own) {
		return own
	}
	if pull := g.Pulls.find(SessionKey{Stream: own}); pull != nil && pull.Published.Load() {
		return own // its encoder may be about to return
	}
	return listedBy
}

// EnterPull joins or opens the shared upstream session of a stream. The limits of client apply if the
// stream is new here. The caller must leave the session.
func (g *Gate) EnterPull(ctx context.Context, stream lb.Stream, client netip.AddrPort) (*Session, error) {
	return g.Pulls.enter(ctx, SessionKey{Stream: stream}, Visitor{}, g.IsUsable, func(ctx context.Context, _ *proxy.Slot) (proxy.Session, error) {
		return g.Upstream.Open(ctx, proxy.Request{
			Stream: stream, Protocol: lb.HTTP, Kind: "pull", Client: client, Admitted: true, Movable: true, Primary: true,
		})
	})
}

// ListPulls describes the pulls, without the size of their buffers.
func (g *Gate) ListPulls() (infos []edge.PullInfo) {
	pulls := g.Pulls.all()
	if len(pulls) == 0 {
		return nil
	}
	viewers := make(map[lb.Stream]int)
	for _, viewer := range g.Viewers.all() {
		viewers[viewer.Key.Stream]++
	}

	for _, pull := range pulls {
		stream := pull.Key.Stream
		infos = append(infos, edge.PullInfo{
			Stream: stream, Kind: "hls", Started: pull.started,
			Viewers: viewers[stream], Joined: max(int(pull.joined.Load()), viewers[stream], 1),
		})
	}
	return infos
}

// NotePulled ends a pull that has never brought a file, so that a made-up name holds no placement.
func (g *Gate) NotePulled(pull *Session, status int) {
	switch {
	case status < http.StatusBadRequest:
		pull.NoteServed()
	case !pull.Served.Load() && !g.Streams.IsPublished(pull.Key.Stream):
		g.Pulls.End(pull, http1.StatusError(status))
	}
}

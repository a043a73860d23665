package admit

import (
	"cmp"
	"context"
	"net/http"
	"net/netip"
	"net/url"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/gate/permits"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/transport/http1"
)

// The renditions in a master playlist are often streams of their own, each at its own origin. A link to
// one keeps naming the master's stream, because that is what the viewer has permission for and what its
// session counts for. But the file comes from the rendition's origin, through a pull that all its
// viewers share. That pull follows the rendition when it moves.

// SourceOf returns the stream whose origin has a file that a playlist of another stream links to.
func (g *Gate) SourceOf(listedBy lb.Stream, file *url.URL) lb.Stream {
	own := g.namedBy(listedBy, file)
	if own == listedBy || g.Streams.IsPublished(own) || g.Streams.HasShow(own) {
		return own
	}
	if pull := g.find(SessionKey{Stream: own, IsPull: true}); pull != nil && pull.Published.Load() {
		return own // its encoder may be about to return
	}

	return listedBy
}

// ownerOf returns the stream whose guards also hold for such a file. For a playlist only the name counts: an origin
// keeps it after the encoder has left, and an edge may not know what is published.
func (g *Gate) ownerOf(listedBy lb.Stream, file *url.URL) lb.Stream {
	if link.KindOf(file.Path) == link.Playlist {
		return g.namedBy(listedBy, file)
	}

	return g.SourceOf(listedBy, file)
}

// namedBy returns the stream that such a file is named after. That need not exist.
func (g *Gate) namedBy(listedBy lb.Stream, file *url.URL) lb.Stream {
	isSegment := link.KindOf(file.Path) != link.Playlist
	if link.IsOwnFile(listedBy, file.Path) || (isSegment && link.IsNamedAfter(listedBy, file.Path)) {
		return listedBy
	}

	byName := &http.Request{URL: &url.URL{Path: file.Path, RawPath: file.RawPath}}
	if listedBy.VHost != lb.DefaultVHost {
		byName.Host = listedBy.VHost
	}

	return cmp.Or(g.Streams.StreamOf(&http1.Request{Request: byName}), listedBy)
}

// EnterPull joins or opens the shared upstream session of a stream. The limits of client apply if the
// stream is new here. The caller must leave the session.
func (g *Gate) EnterPull(ctx context.Context, stream lb.Stream, client netip.AddrPort) (*Session, error) {
	key := SessionKey{Stream: stream, IsPull: true}

	return g.enter(ctx, key, Visitor{}, g.isUsable, func(ctx context.Context, _ *proxy.Slot) (proxy.Session, error) {
		return cmp.Or(g.Upstream, g.Opener).Open(ctx, proxy.Request{
			Stream: stream, Protocol: lb.HTTP, Kind: proxy.KindPull, Client: client, Permit: permits.Pull(stream), Movable: true, Primary: true,
		})
	})
}

// ListPulls describes the pulls. buffers has the bytes that each stream takes in the cache.
func (g *Gate) ListPulls(buffers map[lb.Stream]int64) (infos []edge.PullInfo) {
	var pulls []*Session
	viewers := make(map[lb.Stream]int)
	for _, s := range g.all() {
		if s.Key.IsPull {
			pulls = append(pulls, s)
		} else {
			viewers[s.Key.Stream]++
		}
	}

	for _, pull := range pulls {
		stream := pull.Key.Stream
		infos = append(infos, edge.PullInfo{
			Stream: stream, Kind: "hls", Started: pull.started, Buffer: buffers[stream],
			Viewers: viewers[stream], Joined: max(int(pull.left.Load())+viewers[stream], 1),
		})
	}
	return infos
}

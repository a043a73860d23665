package hls

import (
	"context"
	"net/http"
	"net/netip"
	"net/url"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/transport/http1"
)

// The renditions in a master playlist are often streams of their own, each at its own origin. A link to
// one keeps naming the master's stream, because that is what the viewer has permission for and what its
// session counts for. But the file comes from the rendition's origin, through a pull that all its
// viewers share. That pull follows the rendition when it moves.

// sourceOf returns the stream whose origin has a file that a playlist of another stream links to.
func (s *Server) sourceOf(listedBy lb.Stream, file *url.URL) lb.Stream {
	isOwnSegment := kindOf(file.Path) != playlistFile && isNamedAfter(listedBy, file.Path)
	if isOwnSegment || isOwnFile(listedBy, file.Path) {
		return listedBy
	}
	byName := &http.Request{URL: &url.URL{Path: file.Path, RawPath: file.RawPath}}
	if listedBy.VHost != lb.DefaultVHost {
		byName.Host = listedBy.VHost
	}
	own := s.StreamOf(&http1.Request{Request: byName})
	if s.isPublished(own) {
		return own
	}
	if pull := s.pulls.find(own); pull != nil && pull.published.Load() {
		return own // its encoder may be about to return
	}
	return listedBy
}

// enterPull joins or opens the shared upstream session of a stream. The limits of client apply if the
// stream is new here. The caller must leave the session.
func (s *Server) enterPull(ctx context.Context, stream lb.Stream, client netip.AddrPort) (*session, error) {
	return s.pulls.enter(ctx, sessionKey{stream: stream}, s.isUsable, func(ctx context.Context) (proxy.Session, error) {
		return s.config.Upstream.Open(ctx, proxy.Request{
			Stream: stream, Protocol: lb.HTTP, Kind: "pull", Client: client, Admitted: true, Movable: true, Primary: true,
		})
	})
}

// sourceStream returns the stream whose origin has the file.
func (r *request) sourceStream() lb.Stream {
	if !r.hinted {
		return r.stream
	}
	return r.server.sourceOf(r.stream, r.URL)
}

// admitAtProxy admits the viewer, and sets the session that leads to the origin of source.
func (r *request) admitAtProxy(w *http1.Writer, source lb.Stream) error {
	err := r.admit(w)
	if err != nil {
		return err
	}
	if source == r.stream {
		r.via = r.session
		return nil
	}
	pull, err := r.server.enterPull(r.Context(), source, r.Client)
	if err == nil {
		r.via = pull
	}
	return err
}

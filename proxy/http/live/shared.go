package live

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"

	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/gate/identify"
	"srsx/proxy/panics"
	"srsx/proxy/transport/hop"
	"srsx/proxy/transport/http1"
)

// serveShared serves a viewer from the stream that the edge pulls for all.
func (s *Server) serveShared(w *http1.Writer, r *http1.Request, session proxy.Session, target identify.Target) error {
	watcher, err := s.watch(session.Context(), session.Permit(), r, target)
	if err != nil {
		return err
	}
	defer panics.Unwind(func(error) { watcher.Close() })
	if !isWebSocket(r.Request) {
		w.CORS = s.CORS.For(r, target.Stream, target.Query)
	}
	w.Header.Add("Cache-Control", "no-store")
	w.Header.Add("Content-Type", contentType(target.Ext))
	if r.Method == http.MethodHead {
		watcher.Close()
		session.End(nil)
		return nil
	}
	out := newOutput(w, r, target.Ext)
	out.WriteTimeout = s.WriteTimeout
	out.Meter = session.Meter()
	out.OnSent = func(n int) { session.Count(0, int64(n)) }
	w.Hijack(func(conn net.Conn, done func()) {
		out.Conn = conn
		watcher.Serve(session.Context(), out, func(reason error) {
			_ = conn.Close()
			if errors.Is(reason, errClosed) {
				reason = nil
			}
			session.End(reason)
			done()
		})
	})
	return nil
}

func (s *Server) watch(ctx context.Context, permit *proxy.Permit, r *http1.Request, target identify.Target) (*edge.Watcher, error) {
	literal := edge.Request{
		Stream: target.Stream, Upstream: target.Upstream, Client: r.Client, Query: target.Query,
		Hops: r.Header.Get(hop.Header), Page: r.Referer(),
	}
	// FLV is pulled by RTMP, where no origin decodes the escapes that a browser has to use.
	decoded := literal
	decoded.Stream = identify.Decoded(target.Stream)
	decoded.Upstream = identify.Decoded(target.Upstream)
	if target.Ext == ".flv" && target.MayDecode && decoded.Stream != target.Stream {
		if name := decoded.Upstream; identify.Decoded(name) != name || strings.ContainsAny(name.App+name.Name, "?#") {
			return nil, proxy.ErrAmbiguous // upstream could read a third name
		}
		return s.Edges[target.Ext].WatchEither(ctx, permit, literal, decoded)
	}
	return s.Edges[target.Ext].Watch(ctx, permit, literal)
}

func contentType(ext string) string {
	if ext == ".ts" {
		return "video/MP2T"
	}
	return "video/x-flv"
}

// newOutput chooses the framing by the request, and the container by the extension.
func newOutput(w *http1.Writer, r *http1.Request, ext string) (out edge.Output) {
	framing := edge.Unframed
	switch {
	case isWebSocket(r.Request):
		framing = edge.WebSocket
		out.OnRead = new(frameReader).receive
		out.Trailer = closeFrame
		out.Head = acceptWebSocket(r.Request)
	case r.ProtoAtLeast(1, 1):
		framing = edge.Chunked
		out.Head = w.StreamHead(true)
		out.Trailer = lastChunk
	default:
		out.Head = w.StreamHead(false)
		out.Trailer = func(error) []byte { return nil }
	}
	if ext == ".ts" {
		out.Format = edge.TS{Framing: framing}
	} else {
		out.Begin = beginFLV(framing, r.UserAgent())
	}
	return out
}

// beginFLV returns an [edge.Output.Begin]. A browser gets only the tracks in the FLV header, as from
// SRS: the codec header of a silent track would make it wait forever. Other players can add a track
// that starts late.
func beginFLV(framing edge.Framing, userAgent string) func(edge.Tracks) (edge.Format, []byte) {
	isBrowser := strings.HasPrefix(userAgent, "Mozilla/")
	return func(tracks edge.Tracks) (edge.Format, []byte) {
		flv := edge.FLV{Framing: framing}
		if isBrowser {
			flv.Omit = (edge.Audio | edge.Video) &^ tracks
		}
		return flv, flv.Header(tracks)
	}
}

// lastChunk ends a complete body only, so that the client notices an incomplete one.
func lastChunk(reason error) []byte {
	if !errors.Is(reason, io.EOF) {
		return nil
	}
	return edge.Chunked.Trailer()
}

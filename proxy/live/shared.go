package live

import (
	"errors"
	"io"
	"net"
	"net/http"

	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/http1"
	"srsx/proxy/identify"
)

// serveShared serves a viewer from the stream that the edge pulls for all.
func (s *Server) serveShared(w *http1.Writer, r *http1.Request, session proxy.Session, target identify.Target) error {
	watcher, err := s.Edges[target.Ext].Watch(session.Context(), edge.Request{
		Stream: target.Stream, Client: r.Client, Query: target.Query, Hops: r.Header.Get(proxy.HopHeader),
	})
	if err != nil {
		return err
	}
	w.Header.Add("Cache-Control", "no-store")
	w.Header.Add("Content-Type", contentType(target.Ext))
	if r.Method == http.MethodHead {
		watcher.Close()
		session.End(nil)
		return nil
	}
	out, err := newOutput(w, r, target.Ext)
	if err != nil {
		watcher.Close()
		return err
	}
	out.WriteTimeout = s.WriteTimeout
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

func contentType(ext string) string {
	if ext == ".ts" {
		return "video/MP2T"
	}
	return "video/x-flv"
}

// newOutput chooses the framing by the request, and the container by the extension.
func newOutput(w *http1.Writer, r *http1.Request, ext string) (out edge.Output, err error) {
	framing := edge.Unframed
	switch {
	case isWebSocket(r.Request):
		framing, out.OnRead, out.Trailer = edge.WebSocket, new(frameReader).receive, closeFrame
		out.Head, err = acceptWebSocket(r.Request)
	case r.ProtoAtLeast(1, 1):
		framing, out.Head, out.Trailer = edge.Chunked, w.StreamHead(true), lastChunk
	default:
		out.Head, out.Trailer = w.StreamHead(false), func(error) []byte { return nil }
	}
	if ext == ".ts" {
		out.Format = edge.TS{Framing: framing}
	} else {
		flv := edge.FLV{Framing: framing}
		out.Format, out.Head = flv, append(out.Head, flv.Header()...)
	}
	return out, err
}

// lastChunk ends a complete body only, so that the client notices an incomplete one.
func lastChunk(reason error) []byte {
	if !errors.Is(reason, io.EOF) {
		return nil
	}
	return edge.Chunked.Trailer()
}

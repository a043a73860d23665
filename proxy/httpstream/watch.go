package httpstream

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/identify"
)

// watch serves one viewer of a live body from the edge, over a WebSocket if it likes.
func (s *Server) watch(w *reply, r *http.Request, target identify.Target, e *edge.Edge) {
	// The session may outlast its request, which is over once the edge has the connection.
	ctx, end := context.WithCancel(servingOf(r))
	present := context.AfterFunc(r.Context(), end)
	client := s.config.Trusted.ClientOf(r)
	session, err := s.config.Opener.Open(ctx, proxy.Request{ //nolint:contextcheck // see above
		Stream: target.Stream, Protocol: lb.HTTP, Kind: strings.TrimPrefix(target.Ext, "."), Client: client, Shared: true,
		Host: r.Host, Query: r.URL.RawQuery, Page: r.Referer(), Aliases: target.Aliases,
	})
	if err != nil {
		end()
		s.turnAway(w, r, err)
		return
	}
	ctx = session.Context()
	context.AfterFunc(ctx, end)                                                                                                             //nolint:contextcheck // see above
	watcher, err := e.Watch(ctx, edge.Ask{Stream: target.Stream, Client: client, Query: target.Query, Hops: r.Header.Get(proxy.HopHeader)}) //nolint:contextcheck // see above
	present()
	if err != nil {
		session.End(refuseLive(w, r, session, err))
		return
	}
	v := &spectator{server: s, watcher: watcher, session: session, body: bodyOf(target.Ext, r)}
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("Content-Type", v.body.kind)
	if r.Method == http.MethodHead {
		w.WriteHeader(http.StatusOK)
		watcher.Close()
		session.End(nil)
		return
	}
	v.send(ctx, w, r) //nolint:contextcheck // see above
}

// body is how a stream goes over HTTP.
type body struct {
	kind    string // Content-Type
	framing edge.Framing
	format  edge.Format
	head    []byte
}

// bodyOf returns the body that an extension stands for.
func bodyOf(ext string, r *http.Request) body {
	framing := edge.Chunks
	if isWebSocket(r) {
		framing = edge.Frames
	} else if !r.ProtoAtLeast(1, 1) {
		framing = edge.Bare
	}
	if ext == ".ts" {
		return body{kind: "video/MP2T", framing: framing, format: edge.TS{Framing: framing}}
	}
	flv := edge.FLV{Framing: framing}
	return body{kind: "video/x-flv", framing: framing, format: flv, head: flv.Header()}
}

// spectator is one who watches a stream of the edge.
type spectator struct {
	server  *Server
	watcher *edge.Watcher
	session proxy.Session
	body    body
}

// send has the edge send the stream, and returns at once.
func (v *spectator) send(ctx context.Context, w *reply, r *http.Request) {
	out := edge.Output{
		Format: v.body.format, Patience: v.server.config.WriteTimeout, Last: v.last,
		Sent: func(n int) { v.session.Count(0, int64(n)) },
	}
	if v.body.framing == edge.Frames {
		out.Heard, out.Last = (&pongs{}).hear, farewell
	}
	head, err := v.answer(w, r)
	var conn net.Conn
	if err == nil {
		conn, _, err = http.NewResponseController(w).Hijack()
	}
	if err != nil {
		v.watcher.Close()
		v.session.End(refuseLive(w, r, v.session, err))
		return
	}
	out.Conn, out.Head = below(conn), slices.Concat(head, v.body.head)
	v.watcher.Serve(ctx, out, func(reason error) {
		defer v.server.clients.Done() // the HTTP server has forgotten the connection
		_ = conn.Close()
		if errors.Is(reason, errClosed) {
			reason = nil
		}
		v.session.End(reason)
	})
}

// answer returns the header that goes before the body.
func (v *spectator) answer(w *reply, r *http.Request) ([]byte, error) {
	if v.body.framing == edge.Frames {
		return acceptWebSocket(r)
	}
	answer := http.Response{StatusCode: http.StatusOK}
	if v.body.framing == edge.Chunks {
		answer.TransferEncoding = []string{"chunked"}
	}
	return liveHeader(w, &answer), nil
}

// last returns the end of a body that is whole. Of any other the client has to see that it is
// not.
func (v *spectator) last(reason error) []byte {
	if !errors.Is(reason, io.EOF) {
		return nil
	}
	return v.body.framing.Trailer()
}

// below returns the connection without what looks for requests in it.
func below(conn net.Conn) net.Conn {
	if outer, ok := conn.(*clientConn); ok {
		return outer.Conn
	}
	return conn
}

package httpstream

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"

	"srsx/proxy"
	"srsx/proxy/listen"
	"srsx/proxy/relay"
)

// joins reports whether the rest of a live answer can go to the client as the origin
// frames it. A length, which live bodies seldom have, is left to net/http.
func joins(r *http.Request, response *http.Response) bool {
	return r.Method == http.MethodGet && r.ProtoAtLeast(1, 1) && response.StatusCode == http.StatusOK && response.ContentLength < 0
}

// join has an engine pass a live body on, chunks of HTTP and all, and returns at once.
// The session ends by itself from then on.
func (s *Server) join(w *reply, response *http.Response, origin *originConn, session proxy.Session) error {
	if err := origin.SetDeadline(time.Time{}); err != nil { // the stream may be silent for as long as it likes
		return err
	}
	client, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return err
	}
	below := client
	if outer, ok := client.(*clientConn); ok {
		below = outer.Conn
	}
	// The header first: from here on there is no refusing, and the session may be over.
	// If the client is gone the engine finds out.
	_ = below.SetWriteDeadline(time.Now().Add(s.config.WriteTimeout))
	_, _ = below.Write(liveHeader(w, response))
	ctx, place := session.Context(), listen.SlotOf(below)
	body := &liveBody{chunked: len(response.TransferEncoding) > 0, session: session}
	ended := func(end relay.End) {
		defer s.clients.Done()
		defer place.Release()
		session.End(body.reason(ctx, end))
	}
	moving := s.config.Engine.Join(
		// Whatever the client says from now on is held back: it is no part of its request.
		relay.Side{Conn: below, Look: func([]byte) (int, error) { return 0, nil }, Patience: s.config.WriteTimeout},
		relay.Side{Conn: origin.Conn, Ahead: origin.release(), Look: body.look},
		ended,
	)
	context.AfterFunc(ctx, func() { moving.Stop(context.Cause(ctx)) })
	return nil
}

// liveHeader is the response header for a client, which frames the body as the origin
// does.
func liveHeader(w *reply, response *http.Response) []byte {
	header := w.Header()
	header.Set("Connection", "close")
	if len(response.TransferEncoding) > 0 {
		header.Set("Transfer-Encoding", "chunked")
	}
	var b bytes.Buffer
	fmt.Fprintf(&b, "HTTP/1.1 %d %s\r\n", response.StatusCode, http.StatusText(response.StatusCode))
	_ = header.Write(&b)
	b.WriteString("\r\n")
	return b.Bytes()
}

// liveBody is shown what passes to a client.
type liveBody struct {
	session proxy.Session
	chunked bool
	tail    [len(lastChunk)]byte // the last bytes
}

const lastChunk = "0\r\n\r\n"

func (l *liveBody) look(b []byte) (int, error) {
	l.session.Count(0, int64(len(b)))
	if len(b) >= len(l.tail) {
		copy(l.tail[:], b[len(b)-len(l.tail):])
	} else {
		copy(l.tail[:], l.tail[len(b):])
		copy(l.tail[len(l.tail)-len(b):], b)
	}
	return len(b), nil
}

// reason says why a session has ended whose body an engine passed on; nil: as it may.
func (l *liveBody) reason(ctx context.Context, end relay.End) error {
	byClient := end.Side == relay.Client
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case byClient && end.Taking && errors.Is(end.Err, os.ErrDeadlineExceeded):
		return proxy.ErrSlow
	case byClient:
		return nil // the player left
	case errors.Is(end.Err, io.EOF) && (!l.chunked || string(l.tail[:]) == lastChunk):
		return nil
	default:
		return cutShort(end.Err)
	}
}

// servingOf returns the context of the server that serves a request: a session may
// last longer than the request's own.
func servingOf(r *http.Request) context.Context {
	server, ok := r.Context().Value(http.ServerContextKey).(*http.Server)
	if !ok || server.BaseContext == nil {
		return r.Context()
	}
	return server.BaseContext(nil)
}

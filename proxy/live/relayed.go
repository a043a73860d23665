package live

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"time"

	"srsx/proxy"
	"srsx/proxy/http1"
	"srsx/proxy/listen"
	"srsx/proxy/relay"
)

// serveRelayed gives a viewer its own connection to the origin.
func (s *Server) serveRelayed(w *http1.Writer, r *http1.Request, session proxy.Session, query string) error {
	response, err := openStream(session.Context(), s.Client, session, s.Client.Forward(r, query))
	if err != nil {
		return err
	}
	defer response.Close()
	switch {
	case response.Status >= http.StatusBadRequest:
		w.RelayError(response)
		session.End(http1.StatusError(response.Status))
	case response.Status == http.StatusOK && response.Length < 0 && r.Method == http.MethodGet && r.ProtoAtLeast(1, 1):
		s.join(w, response, session)
	default:
		w.Session = session
		if err = w.Relay(response); err != nil {
			return err
		}
		session.End(nil)
	}
	return nil
}

// join passes both connections to the relay engine. The body keeps the origin's framing.
func (s *Server) join(w *http1.Writer, response *http1.Response, session proxy.Session) {
	w.Header = response.AppendHeader(w.Header)
	head := w.StreamHead(response.Chunked)
	body := &relayedBody{session: session, chunked: response.Chunked}
	origin, buffered := response.Detach()
	w.Hijack(func(client net.Conn, done func()) {
		// The head goes first, since the session may be over already. The engine notices if
		// the client is gone.
		_ = client.SetWriteDeadline(time.Now().Add(s.WriteTimeout))
		_, _ = client.Write(head)
		ctx, slot := session.Context(), listen.SlotOf(client)
		joined := s.Engine.Join(
			relay.Side{Conn: client, Filter: forwardNothing, WriteTimeout: s.WriteTimeout},
			relay.Side{Conn: origin, Buffered: buffered, Filter: body.inspect},
			func(end relay.End) {
				session.End(body.endReason(ctx, end))
				slot.Release()
				done()
			},
		)
		context.AfterFunc(ctx, func() { joined.Stop(context.Cause(ctx)) })
	})
}

// forwardNothing holds back the client's bytes: the origin would take them for a request.
func forwardNothing([]byte) (int, error) { return 0, nil }

// relayedBody counts a body and remembers its last bytes, to see whether it ended properly.
type relayedBody struct {
	session proxy.Session
	chunked bool
	tail    [len(http1.LastChunk)]byte
}

func (r *relayedBody) inspect(b []byte) (int, error) {
	r.session.Count(0, int64(len(b)))
	if len(b) >= len(r.tail) {
		copy(r.tail[:], b[len(b)-len(r.tail):])
	} else {
		copy(r.tail[:], r.tail[len(b):])
		copy(r.tail[len(r.tail)-len(b):], b)
	}
	return len(b), nil
}

// endReason returns why the session ended, or nil for a normal end.
func (r *relayedBody) endReason(ctx context.Context, end relay.End) error {
	byClient := end.Side == relay.Client
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case byClient && end.Writing && errors.Is(end.Err, os.ErrDeadlineExceeded):
		return proxy.ErrSlow
	case byClient:
		return nil
	case errors.Is(end.Err, io.EOF) && (!r.chunked || string(r.tail[:]) == http1.LastChunk):
		return nil
	default:
		return http1.OriginFailure(end.Err)
	}
}

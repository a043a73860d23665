package live

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"syscall"

	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/panics"
	"srsx/proxy/transport/http1"
)

// serveRelayed gives a viewer its own connection to the origin. ext names the format of a live body,
// and is empty for a recording.
func (s *Server) serveRelayed(w *http1.Writer, r *http1.Request, session proxy.Session, query, ext string) error {
	request := s.Client.Forward(r, query)
	response, stop, err := s.openFirst(session, request)
	if err != nil {
		return err
	}
	defer stop(nil)
	defer response.Close()
	switch {
	case response.Status >= http.StatusBadRequest:
		w.RelayError(response)
		session.End(http1.StatusError(response.Status))
	case isEndless(response) && r.Method == http.MethodGet:
		v := &viewer{server: s, session: session, request: request.Encoded(), ext: ext}
		v.out.chunked = response.Chunked && r.ProtoAtLeast(1, 1)
		w.Header = response.AppendHeader(w.Header)
		bodyErr := v.sendHead(w, response)
		origin := response.Detach()
		w.Hijack(func(client net.Conn, done func()) { v.start(client, origin, bodyErr, done) })
	default:
		w.Session = session
		err = w.Relay(response)
		if err != nil {
			return err
		}
		session.End(nil)
	}
	return nil
}

func isEndless(r *http1.Response) bool { return r.Status == http.StatusOK && r.Length < 0 }

// openFirst gets a viewer's first response. That may wait for a publisher, so the origin may be lost
// meanwhile. The response breaks off at stop, or when its origin is gone.
func (s *Server) openFirst(session proxy.Session, request *http1.OriginRequest) (response *http1.Response, stop context.CancelCauseFunc, err error) {
	const maxOrigins = 3
	for try := 1; ; try++ {
		ctx, cancel := context.WithCancelCause(session.Context())
		session.Watch(func() {
			go func() {
				defer panics.Recover(cancel)
				if role, _ := edge.RoleOf(session); role == proxy.Gone {
					cancel(proxy.ErrOriginLost)
				}
			}()
		})
		response, err = openAbortable(ctx, cancel, s.Client, session, request)
		if err == nil {
			return response, cancel, nil
		}
		cancel(nil)
		lost := errors.Is(err, proxy.ErrOriginLost) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET)
		if !lost || try == maxOrigins || session.Recover(session.Context(), session.Origin(), err) != nil {
			return nil, nil, err
		}
	}
}

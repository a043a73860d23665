package live

import (
	"context"
	"net"
	"net/http"

	"srsx/proxy"
	"srsx/proxy/session/follow"
	"srsx/proxy/transport/freeze"
	"srsx/proxy/transport/hop"
	"srsx/proxy/transport/http1"
)

// serveRelayed gives a viewer its own connection to the origin. ext names the format of a live body.
func (s *Server) serveRelayed(w *http1.Writer, r *http1.Request, session proxy.Session, query string, b wanted) error {
	request := s.Client.Forward(r, query)
	request.Header.Set(hop.Header, hop.AddPass(request.Header.Get(hop.Header), hop.PassOf(session.Context())))

	var response *http1.Response
	stop, err := follow.OpenFirst(session.Context(), session, func(ctx context.Context, abort context.CancelCauseFunc) (err error) {
		response, err = openAbortable(ctx, abort, s.Client, session, request, b)
		return err
	})
	if err != nil {
		return err
	}
	defer stop(nil)
	defer response.Close()

	freeze.Await() // media may have come with the head

	switch {
	case session.Context().Err() != nil:
		return context.Cause(session.Context())
	case response.Status >= http.StatusBadRequest:
		w.RelayError(response)
		session.End(http1.StatusError(response.Status))
	case isEndless(response) && r.Method == http.MethodGet:
		v := &viewer{server: s, session: session, request: request.Encoded(), ext: b.ext, isRemuxed: b.isRemuxed(request)}
		v.out.chunked = response.Chunked && r.ProtoAtLeast(1, 1)
		w.Header = response.AppendHeader(w.Header)
		bodyErr := v.sendHead(w, response)
		origin := response.Detach()
		w.Hijack(func(client net.Conn, done func()) { v.start(client, origin, bodyErr, done) })
	default:
		if response.Status < http.StatusMultipleChoices && !isEndless(response) {
			err = s.CheckFile(r, session.Permit())
			if err != nil {
				return err
			}
		}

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

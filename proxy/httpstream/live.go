package httpstream

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy"
)

// serveLive serves one viewer of a live body: FLV, TS, MP3 or AAC.
func (s *Server) serveLive(w *reply, r *http.Request) {
	target, err := s.config.VHosts.IdentifyHTTP(r.Host, r.URL)
	if err != nil {
		s.turnAway(w, r, err)
		return
	}
	if e := s.config.Edges[target.Ext]; e != nil {
		s.watch(w, r, target, e)
		return
	}
	// The session may outlast its request, which is over once an engine has the body.
	ctx, end := context.WithCancel(servingOf(r))
	present := context.AfterFunc(r.Context(), end)
	session, err := s.config.Opener.Open(ctx, proxy.Request{ //nolint:contextcheck // see above
		Stream: target.Stream, Protocol: lb.HTTP, Kind: strings.TrimPrefix(target.Ext, "."), Client: s.config.Trusted.ClientOf(r),
		Host: target.Host, Query: target.Query, Page: r.Referer(), Aliases: target.Aliases,
	})
	if err != nil {
		end()
		s.turnAway(w, r, err)
		return
	}
	context.AfterFunc(session.Context(), end) //nolint:contextcheck // see above
	joined, err := s.relayLive(w, r, session)
	present()
	if joined {
		return
	}
	session.End(err)
	if errors.Is(err, errCutShort) || errors.Is(err, proxy.ErrSlow) {
		panic(http.ErrAbortHandler) // the client has to see that the body is not whole
	}
}

// relayLive asks the origin and passes its answer on. It reports whether that goes on
// by itself, until one side ends; else it has.
func (s *Server) relayLive(w *reply, r *http.Request, session proxy.Session) (joined bool, err error) {
	ctx := session.Context()
	response, conn, err := s.openLive(ctx, r, session) //nolint:bodyclose,contextcheck // the session's context is the server's; the body is closed with the connection, its own
	if err != nil {
		return false, refuseLive(w, r, session, err)
	}
	if joins(r, response) {
		s.passHeader(w.Header(), response)
		if err = s.join(w, response, conn, session); err == nil { //nolint:contextcheck // it takes the session's
			return true, nil
		}
		_ = conn.Close()
		return false, refuseLive(w, r, session, err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })() //nolint:contextcheck // see above
	if response.StatusCode >= http.StatusBadRequest {
		s.passError(w, response)
		return false, refusedBy(response.StatusCode)
	}
	if err = conn.SetDeadline(time.Time{}); err != nil { // the stream may be silent for as long as it likes
		return false, refuseLive(w, r, session, err)
	}
	response.Header.Del("Content-Length") // net/http frames the body anew
	err = s.passOn(w, response, session)
	switch {
	case errors.Is(err, proxy.ErrSlow), ctx.Err() == nil:
		return false, err
	case r.Context().Err() != nil:
		return false, nil // the player left
	default:
		return false, context.Cause(ctx) //nolint:contextcheck // see above
	}
}

// refuseLive tells a player that has had no answer yet why there is no stream, and
// returns that. If this peer has ended the session, err is only how that looked.
func refuseLive(w *reply, r *http.Request, session proxy.Session, err error) error {
	if ctx := session.Context(); ctx.Err() != nil && r.Context().Err() == nil {
		err = context.Cause(ctx) //nolint:contextcheck // the session's own
	}
	refusalOf(err).Write(w)
	return err
}

// openLive connects to the stream's origin and returns its answer. The
// connection has a deadline, for reading a refusal's page.
func (s *Server) openLive(ctx context.Context, r *http.Request, session proxy.Session) (*http.Response, *originConn, error) {
	dialed, err := session.Dial(ctx)
	if err != nil {
		return nil, nil, err
	}
	conn := newOriginConn(dialed)
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	request, err := s.ask(ctx, withoutOurs(r), session.Origin())
	if err == nil {
		request.Close = true
		var response *http.Response
		if response, err = conn.exchange(request, s.config.AnswerTimeout); err == nil {
			return response, conn, nil
		}
	}
	_ = conn.Close()
	return nil, nil, err
}

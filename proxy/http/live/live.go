// Package live serves endless HTTP bodies: FLV, TS, MP3 and AAC. A viewer gets either its own
// connection to the origin, or a stream that an edge shares, which also works over WebSocket.
package live

import (
	"context"
	"errors"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/gate/identify"
	"srsx/proxy/origin/advice"
	"srsx/proxy/panics"
	"srsx/proxy/transport/hop"
	"srsx/proxy/transport/http1"
	"srsx/proxy/transport/relay"
)

// Server serves live streams. Set its fields before use.
type Server struct {
	Opener       proxy.Opener
	VHosts       identify.VHosts
	Client       *http1.Client
	CORS         *http1.CORS
	Engine       *relay.Engine
	Edges        map[string]*edge.Edge // by extension; other streams are relayed
	WriteTimeout time.Duration
	Adviser      *advice.Adviser // optional
	// CheckFile decides on the viewer of a stream, if the origin answers with a file of that name.
	CheckFile func(*http1.Request, *proxy.Permit) error
	// RouteFile takes over a request for a shared stream that upstream answers with a file.
	RouteFile func(*http1.Request) http1.Handler
}

// Serve serves one viewer. A relayed request reaches the origin with originQuery.
func (s *Server) Serve(w *http1.Writer, r *http1.Request, originQuery string) {
	target, err := s.VHosts.Identify(identify.HTTP{Host: r.Host, URL: r.URL})
	if err != nil {
		w.RefuseAndLog(err)
		return
	}
	if s.Edges[target.Ext] != nil && isWebSocket(r.Request) {
		refused := refuseBadHandshake(w, r.Request)
		if refused {
			return
		}
	}
	request := target.Request()
	request.Protocol = lb.HTTP
	request.Kind = proxy.Kind(strings.TrimPrefix(target.Ext, "."))
	request.Client = r.Client
	request.Host = r.Host
	request.Page = r.Referer()
	request.Authorization = r.Header.Get("Authorization")
	request.UserAgent = proxy.NewUserAgent(r.UserAgent())
	request.FromPeer = r.Header.Get(hop.Header) != ""
	_, request.Pass = hop.CutPass(r.Header.Get(hop.Header))
	if s.Edges[target.Ext] != nil {
		request.Shared = true
		request.Query = r.URL.RawQuery
	}
	request.Movable = !request.Shared
	session, err := s.Opener.Open(r.Context(), request)
	if err != nil {
		w.RefuseAndLog(err)
		return
	}
	defer panics.Unwind(session.End)
	// On success these end the session, usually after they have returned.
	if request.Shared {
		err = s.serveShared(w, r, session, target)
	} else {
		err = s.serveRelayed(w, r, session, originQuery, wanted{s.Adviser, target.Stream, target.Ext})
	}
	switch {
	case errors.Is(err, errFile) && !isWebSocket(r.Request):
		session.End(nil)
		s.RouteFile(r).Serve(w)
	case err != nil:
		fail(w, r, session, err)
	}
}

// fail ends the response and the session.
func fail(w *http1.Writer, r *http1.Request, session proxy.Session, err error) {
	clientLeft := r.Context().Err() != nil
	if cause := context.Cause(session.Context()); cause != nil && !clientLeft {
		err = cause // this peer ended the session, and err is only the effect
	}
	w.Refuse(err)
	if clientLeft && !errors.Is(err, proxy.ErrSlow) {
		err = nil
	}
	session.End(err)
}

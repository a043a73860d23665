package httpstream

import (
	"net/http"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/http/httpstream/wayback"
	"srsx/proxy/transport/http1"
)

// Site is this peer among the edges.
type Site interface {
	Redirects() bool
	// Redirect returns the URL to which a viewer is sent, or "" to serve it here.
	Redirect(r *http.Request, stream lb.Stream, mark wayback.Mark) string
	// NoteArrival counts a request if it was redirected here.
	NoteArrival(listener string, r *http.Request)
	AsEdge() lb.EdgeSite
	Drain() lb.EdgeDrain
	// WayKey returns the key with which peers sign the way back from this edge.
	WayKey() wayback.Key
}

// errLeave has a status at which players take their next link at once. They would repeat a request after a 503.
var errLeave = proxy.Refusal{Status: http.StatusGone, Reason: "this edge is being drained; play from the first address again"}

// withWayBack returns a handler that gives an HLS viewer its way back, or makes it take that.
func (s *Server) withWayBack(r *http1.Request, mark wayback.Mark, local http1.Handler) http1.Handler {
	drain := s.config.Site.Drain()
	if mark.Step == "" && !drain.IsOverdue {
		return local
	}

	mark = s.config.Site.WayKey().Check(mark, r.Client.Addr())

	return http1.HandlerFunc(func(w *http1.Writer) {
		switch {
		case drain.IsOn && mark.HasReturned() && mark.Base != "":
			redirectTo(w, mark.Undo(r.Request, s.ownBase()))
		case drain.IsOverdue, drain.IsOn && mark.Step == wayback.Movable:
			w.Refuse(errLeave)
		case mark.Base != "" || mark.HasReturned():
			r.Header.Del("Accept-Encoding")
			codecOf := func(playlist []byte) string { return s.HLS.OnlyCodec(r, playlist) }
			w.Editor = wayback.Editor{Request: r.Request, Mark: mark, Edge: s.ownBase(), Media: codecOf}
			local.Serve(w)
		default:
			local.Serve(w)
		}
	})
}

func (s *Server) ownBase() string { return s.config.Site.AsEdge().Base("http", "http") }

// orRedirect returns a handler that sends a new or returning viewer to an edge, and calls local if there is none.
func (s *Server) orRedirect(r *http1.Request, mark wayback.Mark, local http1.Handler) http1.Handler {
	isWebSocket := r.Field("Upgrade") != "" // browsers follow no redirect there
	if !s.config.Site.Redirects() || r.Method != http.MethodGet || isWebSocket {
		return local
	}

	stream := s.HLS.StartOf(r)
	if mark.Returns() {
		stream = s.HLS.StreamOf(r)
	}
	if stream.IsZero() {
		return local
	}

	return http1.HandlerFunc(func(w *http1.Writer) {
		location := ""
		if mark.Returns() || !s.HLS.AsksForLogin(r, stream) { // a player takes no password to another host
			location = s.config.Site.Redirect(r.Request, stream, mark)
		}

		if location == "" {
			local.Serve(w)
			return
		}

		redirectTo(w, location)
	})
}

func redirectTo(w *http1.Writer, location string) {
	w.Status = http.StatusFound
	w.Header.Add("Location", location)
	w.Header.Add("Cache-Control", "no-store")
}

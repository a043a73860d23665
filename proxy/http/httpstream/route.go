package httpstream

import (
	"io"
	"net/http"
	"path"
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/show"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/httpstream/wayback"
	"srsx/proxy/transport/cors"
	"srsx/proxy/transport/hop"
	"srsx/proxy/transport/http1"
)

var (
	errBody     = proxy.Refusal{Status: http.StatusBadRequest, Reason: "no body is taken here"}
	errMethod   = proxy.Refusal{Status: http.StatusMethodNotAllowed, Reason: "only " + http1.Methods + " are served here"}
	errNotFound = proxy.Refusal{Status: http.StatusNotFound, Reason: "no such stream or file"}
)

func (s *Server) route(r *http1.Request) http1.Handler {
	if s.config.Site != nil {
		s.config.Site.NoteArrival("http", r.Request)
	}

	stays := hop.TakeLocated(r.Request)
	mark := wayback.Take(r.Request)
	r.Returns = mark.Returns() || mark.HasReturned()
	if mark.Returns() {
		r.ReturnID = mark.ID
	}

	s.config.Keys.RemoveFromHeader(r.Header)

	switch {
	case r.URL.Path == "/api/v1/versions" && s.config.Versions != nil && r.Method != http.MethodOptions:
		return standard(r, s.config.Versions.ServeHTTP)
	case r.ContentLength != 0: // all ways to smuggle a request need a body
		return http1.Refuse(errBody)
	case r.Method == http.MethodOptions:
		return s.preflight(r)
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		return standard(r, refuseMethod)
	case r.URL.Path == show.Path && s.config.NameShow != nil:
		return s.nameShow(r)
	case r.URL.Path == "/player.json" && s.config.Player != nil:
		return standard(r, s.config.Player.ServeHTTP)
	case r.URL.Path == "/locate.json" && s.config.Locate != nil && !s.isFile(r.URL.Path):
		return standard(r, s.config.Locate)
	case strings.HasPrefix(r.URL.Path, "/.well-known/acme-challenge/") && s.config.Challenges != nil:
		return standard(r, s.config.Challenges.ServeHTTP)
	}

	err := s.awaitRules(r)
	if err != nil {
		return http1.Refuse(err)
	}

	handler := s.routeStream(r)
	if handler == nil || s.isFile(r.URL.Path) || s.isOriginsClip(r) { // a file wins over a stream
		return s.routeFile(r)
	}
	if err := hop.Check(r.Field(hop.Header), s.config.NodeID); err != nil {
		return http1.Refuse(err)
	}

	if s.config.Site == nil {
		return handler
	}

	handler = s.withWayBack(r, mark, handler)
	if stays || (mark.Step != "" && !mark.Returns()) {
		return handler
	}

	return s.orRedirect(r, mark, handler)
}

func (s *Server) nameShow(r *http1.Request) http1.Handler {
	return standard(r, func(w http.ResponseWriter, from *http.Request) {
		latest, err := s.config.NameShow(from.Context(), r.Client, r.URL.RawQuery)
		if err != nil {
			proxy.RefusalOf(err).Write(w)
			return
		}

		if latest.IsInDoubt {
			w.Header().Set(show.DoubtField, "1")
		}

		w.Header().Set("Cache-Control", "no-store")
		_, _ = io.WriteString(w, latest.String())
	})
}

// awaitRules holds an HLS request at a peer that has just started. The rules and the fleet's key decide what its
// link means, and whether its show is checked, so a wait at its admission would come too late.
func (s *Server) awaitRules(r *http1.Request) error {
	kind := link.KindOf(r.URL.Path)
	isPage := kind == link.UnknownKind && !link.HasHint(r.URL.RawQuery)
	if isPage || kind == link.Live || s.config.AwaitRules == nil {
		return nil
	}

	return s.config.AwaitRules(r.Context())
}

// routeStream returns nil if the request is for no stream. HLS goes first, because segments
// share extensions with live streams.
func (s *Server) routeStream(r *http1.Request) http1.Handler {
	if handler := s.HLS.Route(r); handler != nil {
		return forVLC(r, handler)
	}
	switch strings.ToLower(path.Ext(r.URL.Path)) {
	case ".flv", ".ts", ".aac", ".mp3":
		return http1.HandlerFunc(func(w *http1.Writer) { s.live.Serve(w, r, link.QueryForOrigin(r.URL.RawQuery)) })
	default:
		return nil
	}
}

func standard(r *http1.Request, serve http.HandlerFunc) http1.Handler {
	return http1.HandlerFunc(func(w *http1.Writer) {
		adapter := w.Standard()
		serve(adapter, r.Request)
		adapter.WriteHeader(http.StatusOK) // if serve wrote nothing
	})
}

func refuseMethod(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Allow", http1.Methods)
	errMethod.Write(w)
}

// corsHeader lets pages of any site play without credentials, unless the origin sends its own.
func (s *Server) corsHeader() http1.Header {
	if s.config.StrictCORS {
		return nil
	}

	return http1.Header{
		{Name: cors.AllowOrigin, Value: "*"},
		{Name: cors.ExposeHeaders, Value: "Content-Length, Content-Range, Accept-Ranges, Date, Age, X-Cache"},
	}
}

func (s *Server) preflight(r *http1.Request) http1.Handler {
	var stream lb.Stream
	if !s.isFile(r.URL.Path) && hop.Check(r.Header.Get(hop.Header), s.config.NodeID) == nil {
		stream = s.HLS.StreamOf(r)
	}
	return http1.HandlerFunc(func(w *http1.Writer) { s.cors.Preflight(w, r, stream) })
}

package hls

import (
	"cmp"
	"errors"
	"path"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/permits"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/transport/freeze"
	"srsx/proxy/transport/http1"
)

// Route returns the handler of a request, or nil if the request is not for HLS.
func (s *Server) Route(from *http1.Request) http1.Handler {
	return s.handler(s.streams.Route(from, false))
}

// RouteFile is Route for a request that looked like one for a live stream, until upstream sent a file.
func (s *Server) RouteFile(from *http1.Request) http1.Handler {
	return cmp.Or(s.handler(s.streams.Route(from, true)), http1.Refuse(route.ErrNoSegment))
}

func (s *Server) handler(file route.File, err error) http1.Handler {
	switch {
	case errors.Is(err, route.ErrNotHLS):
		return nil
	case err != nil:
		return s.gate.Refuse(file, err)
	default:
		freeze.Await()
		return s.newRequest(s.gate.Viewer(file))
	}
}

// StreamOf returns the stream that a request is for, be it HLS or live; zero: none.
func (s *Server) StreamOf(from *http1.Request) lb.Stream { return s.streams.StreamOf(from) }

// StartOf returns the stream that a request starts to play by HLS, HTTP-FLV or HTTP-TS. It is zero for a
// recording, and for the later requests of an HLS viewer.
func (s *Server) StartOf(from *http1.Request) lb.Stream {
	file, err := s.streams.Route(from, false)
	named, nameErr := file.Named()

	switch {
	case nameErr != nil || file.Params.Has(link.HintParam) || file.Params.Has(link.ContextParam):
		return lb.Stream{}
	case err == nil && named.Ext == ".m3u8":
		return file.Stream
	case errors.Is(err, route.ErrNotHLS) && (named.Ext == ".flv" || named.Ext == ".ts"):
		return named.Stream
	default:
		return lb.Stream{}
	}
}

// AsksForLogin reports whether the origin would answer a new viewer's playlist with 401. It may wait for that origin.
func (s *Server) AsksForLogin(from *http1.Request, stream lb.Stream) bool {
	return path.Ext(from.URL.Path) == ".m3u8" && s.fetcher.AsksForLogin(from, stream)
}

// RequestOf returns what a viewer without a session must be admitted for, if it asks for an HLS file.
func (s *Server) RequestOf(from *http1.Request) (play proxy.Request, isHLS bool) {
	file, err := s.streams.Route(from, false)
	if err != nil {
		return play, false
	}

	viewer := s.gate.Viewer(file)
	if !viewer.IsLinked() {
		return viewer.PlayByName(), true
	}

	play = viewer.PlayRequest(file.Stream)
	if file.Hint.Fresh && !file.IsPlaylist {
		play.Permit = permits.Link(play.Stream)
	}

	return play, true
}

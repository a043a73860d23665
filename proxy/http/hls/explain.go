package hls

import (
	"srsx/proxy"
	"srsx/proxy/transport/http1"
)

// RequestOf returns what a viewer without a session must be admitted for, if it asks for an HLS file.
func (s *Server) RequestOf(from *http1.Request) (play proxy.Request, isHLS bool) {
	r, isHLS := s.Route(from).(*request)
	if !isHLS {
		return play, false
	}
	if !r.isLinked() {
		return r.playByName(), true
	}

	play = r.playRequest(r.stream)
	play.Admitted = r.hint.fresh && !r.isPlaylist
	return play, true
}

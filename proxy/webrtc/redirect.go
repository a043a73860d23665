package webrtc

import "net/http"

// redirect sends a WHEP viewer to an edge, and reports whether it has. Status 307 makes the client repeat its POST
// (RFC 9110 section 15.4.8).
func (s *Server) redirect(w http.ResponseWriter, r *http.Request, c call) bool {
	if s.config.Redirect == nil || c.publish || c.jsonAPI {
		return false
	}

	target, err := s.targetOf(r, c)
	if err != nil {
		return false
	}

	location := s.config.Redirect(r, target.Stream)
	if location == "" {
		return false
	}

	_, _ = s.readBody(w, r) // net/http would wait for it without a time limit
	w.Header().Set("Location", location)
	w.Header().Set("Cache-Control", "no-store")
	writeBody(w, http.StatusTemporaryRedirect, nil)

	return true
}

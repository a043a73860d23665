package webrtc

import (
	"net/http"
	"strings"

	"srsx/proxy/transport/hop"
)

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

// baseOfLocation returns the scheme, host and port for the Location of a viewer that was sent here, and "" for
// other clients. Common players resolve a relative Location against the address from before the redirect.
func (s *Server) baseOfLocation(r *http.Request) string {
	if s.config.Site.Host == "" || !strings.Contains(r.URL.RawQuery, hop.Located) {
		return ""
	}

	return s.config.Site.Base("api", "http")
}

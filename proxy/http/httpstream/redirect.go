package httpstream

import (
	"net/http"

	"srsx/proxy/transport/http1"
)

// orRedirect returns a handler that sends a new viewer to an edge, and calls local if there is none.
func (s *Server) orRedirect(r *http1.Request, local http1.Handler) http1.Handler {
	isWebSocket := r.Field("Upgrade") != "" // browsers follow no redirect there
	if s.config.Redirect == nil || r.Method != http.MethodGet || isWebSocket {
		return local
	}

	stream := s.HLS.StartOf(r)
	if stream.IsZero() {
		return local
	}

	return http1.HandlerFunc(func(w *http1.Writer) {
		location := s.config.Redirect(r.Request, stream)
		if location == "" {
			local.Serve(w)
			return
		}

		w.Status = http.StatusFound
		w.Header.Add("Location", location)
		w.Header.Add("Cache-Control", "no-store")
	})
}

package admin

import (
	"context"
	"net/http"
	"path"
	"strings"
)

// checkAddr enforces Access.From. If it returns false, it has sent the refusal.
func (s *Server) checkAddr(w http.ResponseWriter, r *http.Request) bool {
	if s.rules.Load().allowsAddr(r) {
		return true
	}
	err := refuse(http.StatusForbidden, "this API does not serve your address")
	if isWrite(r) {
		s.audit(r, "", true, &auditWriter{err: err})
	}
	if r.Method == http.MethodPost && strings.HasPrefix(r.URL.Path, registerPath) && s.rates.Of(addrOf(r)).Allow() {
		var beat Heartbeat
		_ = decode(r, &beat) // only to name the origin
		s.reportRefusal(r, beat, withRemedy(err, "add "+addrOf(r).String()+" to -system-allow"))
	}
	reply(w, nil, err)
	return false
}

func (s *Server) guarded(do action) http.Handler { return s.guard(do.ServeHTTP) }

// guard enforces the access rules and audits each write.
func (s *Server) guard(handle http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		by, err := s.rules.Load().admit(r)
		s.serveAudited(w, r, by, err, handle)
	})
}

// serveAudited serves the caller named by, unless err refuses it.
func (s *Server) serveAudited(w http.ResponseWriter, r *http.Request, by string, err error, handle http.HandlerFunc) {
	if isWrite(r) {
		written := &auditWriter{ResponseWriter: w}
		defer s.audit(r, by, err != nil, written)
		w = written
		r = r.WithContext(context.WithValue(r.Context(), auditKey{}, written))
	}
	if err != nil {
		reply(w, nil, err)
		return
	}
	handle(w, r)
}

// audit logs a finished write. Refused writes are logged at a limited rate.
func (s *Server) audit(r *http.Request, by string, refused bool, written *auditWriter) {
	attrs := append([]any{"method", r.Method, "path", withoutToken(r.URL.Path), "client", r.RemoteAddr, "by", by, "err", written.err}, written.details...)
	switch {
	case len(written.warnings) > 0:
		s.auditLog.WarnContext(r.Context(), "changed by API", append(attrs, "warnings", written.warnings)...)
	case !refused:
		s.auditLog.InfoContext(r.Context(), "changed by API", attrs...)
	case s.logLimit.Allow():
		s.auditLog.WarnContext(r.Context(), "change refused by API", attrs...)
	default:
	}
}

// withoutToken removes the register token from a path, for the log.
func withoutToken(urlPath string) string {
	for _, prefix := range []string{registerPath + "/", hooksPath + "/"} {
		if strings.HasPrefix(path.Clean(urlPath), prefix) {
			return prefix + "..."
		}
	}
	return urlPath
}

// checkAccess reports whether the caller may write.
func (s *Server) checkAccess(r *http.Request) (object, error) {
	write := r.Clone(r.Context())
	write.Method = http.MethodPut
	write.Header.Set("Content-Type", "application/json")
	_, err := s.rules.Load().admit(write)
	return withData(object{"write": err == nil}), nil
}

// Admits reports whether the access rules of the API would allow a request.
func (s *Server) Admits(r *http.Request) bool {
	rules := s.rules.Load()
	_, err := rules.admit(r)
	return err == nil && rules.allowsAddr(r)
}

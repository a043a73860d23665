package admin

import (
	"bytes"
	"fmt"
	"net/http"
	"regexp"
	"strings"
)

// addCORS copies the CORS headers that an origin sends to the caller's page.
func (s *Server) addCORS(w http.ResponseWriter, r *http.Request) {
	w.Header().Add("Vary", "Origin")
	if r.Header.Get("Origin") == "" {
		return
	}
	method := http.MethodGet
	if r.Method == http.MethodOptions {
		method = r.Method
	}
	response, _ := s.fetchAny(r, method, versionsPath) // without an origin, no page is allowed
	for name, values := range response.header {
		if strings.HasPrefix(name, "Access-Control-") {
			w.Header()[name] = values
		}
	}
}

// serveSRSConsole relays a file of the web console that comes with SRS.
func (s *Server) serveSRSConsole(w http.ResponseWriter, r *http.Request) {
	if !consoleFile.MatchString(r.URL.Path) { // the origin must not read it as a path of its API
		reply(w, nil, refuse(http.StatusNotFound, "no such path"))
		return
	}
	response, err := s.fetchAny(r, http.MethodGet, r.URL.Path)
	if err != nil {
		reply(w, nil, err)
		return
	}
	w.Header().Set("Content-Type", response.header.Get("Content-Type"))
	w.WriteHeader(response.status)
	_, _ = w.Write(response.body)
}

var (
	consoleFile  = regexp.MustCompile(`^(/\w[\w.-]*)+/?$`)
	callbackName = regexp.MustCompile(`^[\w.-]{1,256}$`) // the characters that SRS allows
)

func callbackOf(r *http.Request) string { return r.URL.Query().Get("callback") }

// withJSONP implements SRS's ?callback=NAME, and &method=DELETE with it.
func withJSONP(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch callback := callbackOf(r); {
		case callback == "":
			next.ServeHTTP(w, r)
		case !callbackName.MatchString(callback):
			reply(w, nil, badField("callback", "is not the name of a function"))
		default:
			if r.URL.Query().Get("method") == http.MethodDelete {
				r = r.Clone(r.Context())
				r.Method = http.MethodDelete
			}
			buffer := &jsonpWriter{ResponseWriter: w, status: http.StatusOK}
			next.ServeHTTP(buffer, r)
			buffer.send(callback)
		}
	})
}

// jsonpWriter holds a response back until send.
type jsonpWriter struct {
	http.ResponseWriter
	status int
	body   bytes.Buffer
}

func (w *jsonpWriter) WriteHeader(status int) { w.status = status }

func (w *jsonpWriter) Write(b []byte) (int, error) { return w.body.Write(b) }

// send wraps JSON in a call. A browser runs it only with status 200, so errors get that too, unless
// the caller is not admitted.
func (w *jsonpWriter) send(callback string) {
	h, body := w.Header(), w.body.Bytes()
	if h.Get("Content-Type") == "application/json" && w.status != http.StatusUnauthorized && w.status != http.StatusForbidden {
		w.status, body = http.StatusOK, fmt.Appendf(nil, "%s(%s)", callback, bytes.TrimSpace(body))
		h.Set("Content-Type", "text/javascript")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Del("Content-Length")
	}
	w.ResponseWriter.WriteHeader(w.status)
	_, _ = w.ResponseWriter.Write(body)
}

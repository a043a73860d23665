package srsapi

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"net/http"
	"regexp"

	"srsx/proxy/admin/jsonapi"
	"srsx/proxy/transport/cors"
	"srsx/proxy/transport/hop"
)

type corsQuestion struct {
	method, site, requestedMethod, requestedHeaders string

	hops string // a question that returns through a loop of edges must not wait for itself
}

// addCORS repeats the CORS headers that an origin sends to a page. Anonymous clients cause its
// requests, so it caches the answers and limits their rate.
func (a *API) addCORS(w http.ResponseWriter, r *http.Request) {
	w.Header().Add("Vary", "Origin")
	if r.Header.Get("Origin") == "" {
		return
	}
	method := http.MethodGet
	if r.Method == http.MethodOptions {
		method = r.Method
	}
	question := corsQuestion{
		method:           method,
		site:             r.Header.Get("Origin"),
		requestedMethod:  r.Header.Get(cors.RequestMethod),
		requestedHeaders: r.Header.Get(cors.RequestHeaders),
		hops:             r.Header.Get(hop.Header),
	}
	shared := r.WithContext(context.WithoutCancel(r.Context())) // other requests wait for the answer
	policy := a.policies.GetAnonymous(question, func() (http.Header, bool) {
		response, err := a.origins.fetchAny(shared, method, versionsPath)
		maps.DeleteFunc(response.header, func(name string, _ []string) bool { return !cors.IsHeader(name) })
		return response.header, err == nil
	})
	maps.Copy(w.Header(), policy)
}

// serveConsole relays a file of the web console that comes with SRS.
func (a *API) serveConsole(w http.ResponseWriter, r *http.Request) {
	if !consoleFile.MatchString(r.URL.Path) { // the origin must not read it as a path of its API
		jsonapi.Reply(w, nil, jsonapi.Refuse(http.StatusNotFound, "no such path"))
		return
	}
	response, err := a.origins.fetchAny(r, http.MethodGet, r.URL.Path)
	if err != nil {
		jsonapi.Reply(w, nil, err)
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

// Callback returns the name of the function that a JSONP request wants called, or "".
func Callback(r *http.Request) string { return r.URL.Query().Get("callback") }

// withJSONP implements SRS's ?callback=NAME, and &method=DELETE with it.
func withJSONP(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		callback := Callback(r)
		switch {
		case callback == "":
			next.ServeHTTP(w, r)
		case !callbackName.MatchString(callback):
			jsonapi.Reply(w, nil, jsonapi.BadField("callback", "is not the name of a function"))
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
	h := w.Header()
	body := w.body.Bytes()
	isAdmitted := w.status != http.StatusUnauthorized && w.status != http.StatusForbidden
	if h.Get("Content-Type") == "application/json" && isAdmitted {
		w.status = http.StatusOK
		body = fmt.Appendf(nil, "%s(%s)", callback, bytes.TrimSpace(body))
		h.Set("Content-Type", "text/javascript")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Del("Content-Length")
	}
	w.ResponseWriter.WriteHeader(w.status)
	_, _ = w.ResponseWriter.Write(body)
}

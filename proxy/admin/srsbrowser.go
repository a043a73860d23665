package admin

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"strings"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"golang.org/x/time/rate"
)

// apiCORS repeats the CORS headers that an origin sends to a page. Anonymous clients cause its
// requests, so it caches the answers and limits their rate.
type apiCORS struct {
	server *Server
	known  *lru.Cache[[sha256.Size]byte, corsAnswer] // by the page's question
	limit  *rate.Limiter
}

type corsAnswer struct {
	header http.Header
	at     time.Time
}

func newAPICORS(s *Server) *apiCORS {
	const pages, perSecond = 256, 10
	known, _ := lru.New[[sha256.Size]byte, corsAnswer](pages) // fails only for a size below 1
	return &apiCORS{server: s, known: known, limit: rate.NewLimiter(perSecond, 2*perSecond)}
}

func (c *apiCORS) add(w http.ResponseWriter, r *http.Request) {
	const ttl = 10 * time.Second
	w.Header().Add("Vary", "Origin")
	if r.Header.Get("Origin") == "" {
		return
	}
	method := http.MethodGet
	if r.Method == http.MethodOptions {
		method = r.Method
	}
	key := sha256.Sum256(fmt.Append(nil, method, r.Header["Origin"], r.Header["Access-Control-Request-Method"], r.Header["Access-Control-Request-Headers"]))
	answer, _ := c.known.Get(key)
	if time.Since(answer.at) > ttl && c.limit.Allow() {
		if response, err := c.server.fetchAny(r, method, versionsPath); err == nil {
			maps.DeleteFunc(response.header, func(name string, _ []string) bool { return !strings.HasPrefix(name, "Access-Control-") })
			answer = corsAnswer{response.header, time.Now()}
			c.known.Add(key, answer)
		}
	}
	maps.Copy(w.Header(), answer.header)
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
	h := w.Header()
	body := w.body.Bytes()
	if h.Get("Content-Type") == "application/json" && w.status != http.StatusUnauthorized && w.status != http.StatusForbidden {
		w.status = http.StatusOK
		body = fmt.Appendf(nil, "%s(%s)", callback, bytes.TrimSpace(body))
		h.Set("Content-Type", "text/javascript")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Del("Content-Length")
	}
	w.ResponseWriter.WriteHeader(w.status)
	_, _ = w.ResponseWriter.Write(body)
}

package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"srsx/lb"
)

// SRS returns a handler for SRS's own HTTP API. It merges the responses of all origins.
func (s *Server) SRS() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /api/v1/vhosts", s.guarded(s.vhosts))
	mux.Handle("GET /api/v1/vhosts/{$}", s.guarded(s.vhosts))
	mux.Handle("GET /api/v1/vhosts/{id}", s.guarded(s.vhost))
	for _, list := range []struct{ many, one string }{{"streams", "stream"}, {"clients", "client"}} {
		all := s.guarded(func(r *http.Request) (map[string]any, error) { return s.listOfOrigins(r, list.many) })
		mux.Handle("GET /api/v1/"+list.many, all)
		mux.Handle("GET /api/v1/"+list.many+"/{$}", all) // SRS's canonical path
		mux.Handle("GET /api/v1/"+list.many+"/{id}", s.guarded(func(r *http.Request) (map[string]any, error) {
			return s.fromOneOrigin(r, list.one)
		}))
	}
	mux.Handle("DELETE /api/v1/clients/{id}", s.guarded(s.kickClient))
	mux.Handle("GET /api/v1/summaries", s.guarded(s.summaries))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.checkAddr(w, r) {
			mux.ServeHTTP(w, r)
		}
	})
}

const (
	originTimeout   = 2 * time.Second
	maxOriginAnswer = 64 << 20 // bytes
	// timeoutBackoff is how long an origin is skipped after a timeout, so that only one request
	// waits.
	timeoutBackoff = 10 * time.Second
)

// srsAnswer is one origin's response.
type srsAnswer struct {
	origin lb.OriginID
	body   map[string]any
	err    error
}

// originAPIs calls the HTTP APIs of origins, and remembers who did not answer.
type originAPIs struct {
	client http.Client

	mu     sync.Mutex
	silent map[lb.OriginID]time.Time // guarded by mu; until when they are not asked
}

// newOriginAPIs returns one that goes nowhere but where it is told to: neither by a
// proxy nor by a redirection.
func newOriginAPIs() *originAPIs {
	return &originAPIs{
		client: http.Client{
			Transport:     &http.Transport{DisableKeepAlives: true},
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
		silent: make(map[lb.OriginID]time.Time),
	}
}

var errOriginTimeout = errors.New("did not answer in time")

func (o *originAPIs) isSilent(id lb.OriginID) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return time.Now().Before(o.silent[id])
}

func (o *originAPIs) setSilent(id lb.OriginID) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.silent[id] = time.Now().Add(timeoutBackoff)
}

// askOrigins sends a request to all origins concurrently. The answers are ordered by origin id.
func (s *Server) askOrigins(ctx context.Context, method, path string) []srsAnswer {
	origins := s.config.Balancer.Origins()
	answers := make([]srsAnswer, len(origins))
	var wg sync.WaitGroup
	for i, o := range origins {
		answers[i].origin = o.ID
		switch {
		case o.State == lb.Down:
			answers[i].err = errors.New("is down")
		case len(o.Endpoints.API) == 0:
			answers[i].err = errors.New("has no HTTP API")
		case s.srs.isSilent(o.ID):
			answers[i].err = errOriginTimeout
		default:
			wg.Go(func() { answers[i].body, answers[i].err = s.srs.ask(ctx, o.Origin, method, path) })
		}
	}
	wg.Wait()
	return answers
}

// ask returns an origin's response, which must be JSON with code 0.
func (o *originAPIs) ask(ctx context.Context, origin lb.Origin, method, path string) (map[string]any, error) {
	ctx, cancel := context.WithTimeout(ctx, originTimeout)
	defer cancel()
	status, text, err := o.do(ctx, method, "http://"+origin.Endpoints.API[0]+path)
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		o.setSilent(origin.ID)
		return nil, errOriginTimeout
	}
	if err != nil {
		return nil, errors.New("is out of reach")
	}
	var body map[string]any
	if json.Unmarshal(text, &body) != nil {
		return nil, fmt.Errorf("answered %d without JSON", status)
	}
	if code, ok := body["code"].(float64); !ok || code != 0 || status != http.StatusOK {
		return nil, fmt.Errorf("answered %d with code %v", status, body["code"])
	}
	return body, nil
}

func (o *originAPIs) do(ctx context.Context, method, address string) (status int, body []byte, err error) {
	request, err := http.NewRequestWithContext(ctx, method, address, http.NoBody)
	if err != nil {
		return 0, nil, err
	}
	response, err := o.client.Do(request)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	body, err = io.ReadAll(io.LimitReader(response.Body, maxOriginAnswer))
	return response.StatusCode, body, err
}

// missing lists the origins that failed.
func missing(answers []srsAnswer) []map[string]any {
	list := []map[string]any{}
	for _, a := range answers {
		if a.err != nil {
			list = append(list, map[string]any{"origin": a.origin, "error": a.err.Error()})
		}
	}
	return list
}

// identity adds the fields that every SRS response has.
func (s *Server) identity(more map[string]any) map[string]any {
	more["server"], more["service"], more["pid"] = "srsx", "srsx", strconv.Itoa(os.Getpid())
	return more
}

// window is the part of a list that is asked for. As in SRS, ?start and ?count choose it,
// ten entries if they say nothing.
type window struct{ start, count int }

func windowOf(r *http.Request) (w window, err error) {
	const usual = 10
	if w.start, err = number(r.URL.Query().Get("start"), 0); err != nil {
		return w, badField("start", err.Error())
	}
	if w.count, err = number(r.URL.Query().Get("count"), usual); err != nil {
		return w, badField("count", err.Error())
	}
	return w, nil
}

func (w window) of(all []map[string]any) []map[string]any {
	all = all[min(w.start, len(all)):]
	return all[:min(w.count, len(all))]
}

// entriesOf concatenates the origins' lists and tags each entry with its origin.
func entriesOf(answers []srsAnswer, name string) []map[string]any {
	all := []map[string]any{}
	for _, a := range answers {
		entries, _ := a.body[name].([]any)
		for _, entry := range entries {
			if fields, ok := entry.(map[string]any); ok {
				fields["origin"] = a.origin
				all = append(all, fields)
			}
		}
	}
	return all
}

func (s *Server) listOfOrigins(r *http.Request, name string) (map[string]any, error) {
	part, err := windowOf(r)
	if err != nil {
		return nil, err
	}
	answers := s.askOrigins(r.Context(), http.MethodGet, "/api/v1/"+name+"/?start=0&count="+strconv.Itoa(part.start+part.count))
	return s.identity(map[string]any{name: part.of(entriesOf(answers, name)), "missing": missing(answers)}), nil
}

// askVHosts merges the origins' vhosts by name. byID finds a vhost by its id on any origin.
func (s *Server) askVHosts(ctx context.Context) (merged []map[string]any, byID map[string]map[string]any, answers []srsAnswer) {
	answers = s.askOrigins(ctx, http.MethodGet, "/api/v1/vhosts/?start=0&count=10000")
	merged, byID = []map[string]any{}, make(map[string]map[string]any)
	byName := make(map[string]map[string]any)
	for _, entry := range entriesOf(answers, "vhosts") {
		id, _ := entry["id"].(string)
		name, _ := entry["name"].(string)
		origin := entry["origin"]
		delete(entry, "origin")
		sum := byName[name]
		if sum == nil {
			entry["origins"] = []any{origin}
			sum, byName[name] = entry, entry
			merged = append(merged, entry)
		} else {
			addUp(sum, entry, 2)
			origins, _ := sum["origins"].([]any)
			sum["origins"] = append(origins, origin)
		}
		byID[id] = sum
	}
	return merged, byID, answers
}

func (s *Server) vhosts(r *http.Request) (map[string]any, error) {
	part, err := windowOf(r)
	if err != nil {
		return nil, err
	}
	merged, _, answers := s.askVHosts(r.Context())
	return s.identity(map[string]any{"vhosts": part.of(merged), "missing": missing(answers)}), nil
}

func (s *Server) vhost(r *http.Request) (map[string]any, error) {
	_, byID, _ := s.askVHosts(r.Context())
	entry, known := byID[r.PathValue("id")]
	if !known {
		return nil, fmt.Errorf("vhost %q: %w", r.PathValue("id"), lb.ErrNotFound)
	}
	return s.identity(map[string]any{"vhost": entry}), nil
}

// fromOneOrigin returns an entry from the origin that knows its id.
func (s *Server) fromOneOrigin(r *http.Request, name string) (map[string]any, error) {
	path := "/api/v1/" + name + "s/" + url.PathEscape(r.PathValue("id"))
	for _, a := range s.askOrigins(r.Context(), http.MethodGet, path) {
		if fields, ok := a.body[name].(map[string]any); ok {
			fields["origin"] = a.origin
			return s.identity(map[string]any{name: fields}), nil
		}
	}
	return nil, fmt.Errorf("%s %q: %w", name, r.PathValue("id"), lb.ErrNotFound)
}

// kickClient ends a session of this peer or a client of an origin. SRS's ids have eight characters,
// which may all be digits.
func (s *Server) kickClient(r *http.Request) (map[string]any, error) {
	id := r.PathValue("id")
	if own, err := strconv.ParseUint(id, 10, 64); err == nil && strconv.FormatUint(own, 10) == id && s.config.Sessions.Kick(own) {
		return s.identity(map[string]any{}), nil
	}
	for _, a := range s.askOrigins(r.Context(), http.MethodDelete, "/api/v1/clients/"+url.PathEscape(id)) {
		if a.err == nil {
			return s.identity(map[string]any{"origin": a.origin}), nil
		}
	}
	return nil, fmt.Errorf("client %q: %w", id, lb.ErrNotFound)
}

// summaries merges the origins' load reports.
func (s *Server) summaries(r *http.Request) (map[string]any, error) {
	answers := s.askOrigins(r.Context(), http.MethodGet, "/api/v1/summaries")
	sum := map[string]any{"ok": true, "now_ms": time.Now().UnixMilli()}
	count := 0
	for _, a := range answers {
		if report, ok := a.body["data"].(map[string]any); ok {
			count++
			addUp(sum, report, count)
		}
	}
	return s.identity(map[string]any{"data": sum, "missing": missing(answers)}), nil
}

// addUp merges the nth origin's figures into sum. Amounts are added, percentages and loads are
// averaged, and other fields keep their first value.
func addUp(sum, more map[string]any, nth int) {
	for name, value := range more {
		before, known := sum[name]
		if !known {
			sum[name] = value
			continue
		}
		switch value := value.(type) {
		case map[string]any:
			if before, ok := before.(map[string]any); ok {
				addUp(before, value, nth)
			}
		case float64:
			before, ok := before.(float64)
			switch {
			case !ok:
			case strings.HasSuffix(name, "_percent"), strings.HasPrefix(name, "load_"):
				sum[name] = before + (value-before)/float64(nth)
			case strings.HasSuffix(name, "bytes"), strings.HasSuffix(name, "kbyte"), strings.HasSuffix(name, "KBps"),
				strings.HasPrefix(name, "conn_"), strings.HasPrefix(name, "cpus"),
				strings.HasSuffix(name, "_30s"), name == "clients", name == "streams":
				sum[name] = before + value
			}
		}
	}
}

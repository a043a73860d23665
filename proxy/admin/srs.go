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
		all := s.guarded(func(r *http.Request) (object, error) { return s.listOfOrigins(r, list.many) })
		mux.Handle("GET /api/v1/"+list.many, all)
		mux.Handle("GET /api/v1/"+list.many+"/{$}", all) // SRS's canonical path
		mux.Handle("GET /api/v1/"+list.many+"/{id}", s.guarded(func(r *http.Request) (object, error) {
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
	srsPageSize     = 10 // the default of SRS
	originTimeout   = 2 * time.Second
	maxOriginAnswer = 64 << 20 // bytes
	// timeoutBackoff is how long an origin is skipped after a timeout, so that only one request
	// waits.
	timeoutBackoff = 10 * time.Second
)

// srsAnswer is one origin's response.
type srsAnswer struct {
	origin lb.OriginID
	body   object
	err    error
}

var errOriginTimeout = errors.New("did not answer in time")

// askOrigins sends a request to all origins concurrently. The answers are ordered by origin id.
func (s *Server) askOrigins(ctx context.Context, method, path string) []srsAnswer {
	origins := s.config.Balancer.Origins()
	answers := make([]srsAnswer, len(origins))
	var wg sync.WaitGroup
	for i, o := range origins {
		answers[i].origin = o.ID
		timedOut, _ := s.timedOut.Get(o.ID)
		switch {
		case o.State == lb.Down:
			answers[i].err = errors.New("is down")
		case len(o.Endpoints.API) == 0:
			answers[i].err = errors.New("has no HTTP API")
		case time.Since(timedOut) < timeoutBackoff:
			answers[i].err = errOriginTimeout
		default:
			wg.Go(func() { answers[i].body, answers[i].err = s.askOrigin(ctx, o.Origin, method, path) })
		}
	}
	wg.Wait()
	return answers
}

// askOrigin returns an origin's response, which must be JSON with code 0.
func (s *Server) askOrigin(ctx context.Context, origin lb.Origin, method, path string) (object, error) {
	ctx, cancel := context.WithTimeout(ctx, originTimeout)
	defer cancel()
	status, text, err := s.fetch(ctx, method, "http://"+origin.Endpoints.API[0]+path)
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		s.timedOut.Add(origin.ID, time.Now())
		return nil, errOriginTimeout
	}
	if err != nil {
		return nil, errors.New("is out of reach")
	}
	var body object
	if json.Unmarshal(text, &body) != nil {
		return nil, fmt.Errorf("answered %d without JSON", status)
	}
	if code, ok := body["code"].(float64); !ok || code != 0 || status != http.StatusOK {
		return nil, fmt.Errorf("answered %d with code %v", status, body["code"])
	}
	return body, nil
}

func (s *Server) fetch(ctx context.Context, method, address string) (status int, body []byte, err error) {
	request, err := http.NewRequestWithContext(ctx, method, address, http.NoBody)
	if err != nil {
		return 0, nil, err
	}
	response, err := s.originClient.Do(request)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	body, err = io.ReadAll(io.LimitReader(response.Body, maxOriginAnswer))
	return response.StatusCode, body, err
}

// failedOrigins lists the origins that failed.
func failedOrigins(answers []srsAnswer) []object {
	list := []object{}
	for _, a := range answers {
		if a.err != nil {
			list = append(list, object{"origin": a.origin, "error": a.err.Error()})
		}
	}
	return list
}

// identity adds the fields that every SRS response has.
func (s *Server) identity(more object) object {
	more["server"], more["service"], more["pid"] = "srsx", "srsx", strconv.Itoa(os.Getpid())
	return more
}

// entriesOf concatenates the origins' lists and tags each entry with its origin.
func entriesOf(answers []srsAnswer, name string) []object {
	all := []object{}
	for _, a := range answers {
		entries, _ := a.body[name].([]any)
		for _, entry := range entries {
			if fields, ok := entry.(object); ok {
				fields["origin"] = a.origin
				all = append(all, fields)
			}
		}
	}
	return all
}

func (s *Server) listOfOrigins(r *http.Request, name string) (object, error) {
	part, err := pageOf(r, srsPageSize)
	if err != nil {
		return nil, err
	}
	answers := s.askOrigins(r.Context(), http.MethodGet, "/api/v1/"+name+"/?start=0&count="+strconv.Itoa(part.start+part.count))
	return s.identity(object{name: part.of(entriesOf(answers, name)), "missing": failedOrigins(answers)}), nil
}

// askVHosts merges the origins' vhosts by name. byID finds a vhost by its id on any origin.
func (s *Server) askVHosts(ctx context.Context) (merged []object, byID map[string]object, answers []srsAnswer) {
	answers = s.askOrigins(ctx, http.MethodGet, "/api/v1/vhosts/?start=0&count=10000")
	merged, byID = []object{}, make(map[string]object)
	byName := make(map[string]object)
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

func (s *Server) vhosts(r *http.Request) (object, error) {
	part, err := pageOf(r, srsPageSize)
	if err != nil {
		return nil, err
	}
	merged, _, answers := s.askVHosts(r.Context())
	return s.identity(object{"vhosts": part.of(merged), "missing": failedOrigins(answers)}), nil
}

func (s *Server) vhost(r *http.Request) (object, error) {
	_, byID, _ := s.askVHosts(r.Context())
	entry, known := byID[r.PathValue("id")]
	if !known {
		return nil, fmt.Errorf("vhost %q: %w", r.PathValue("id"), lb.ErrNotFound)
	}
	return s.identity(object{"vhost": entry}), nil
}

// fromOneOrigin returns an entry from the origin that knows its id.
func (s *Server) fromOneOrigin(r *http.Request, name string) (object, error) {
	path := "/api/v1/" + name + "s/" + url.PathEscape(r.PathValue("id"))
	for _, a := range s.askOrigins(r.Context(), http.MethodGet, path) {
		if fields, ok := a.body[name].(object); ok {
			fields["origin"] = a.origin
			return s.identity(object{name: fields}), nil
		}
	}
	return nil, fmt.Errorf("%s %q: %w", name, r.PathValue("id"), lb.ErrNotFound)
}

// kickClient ends a session of this peer or a client of an origin. SRS's ids have eight characters,
// which may all be digits.
func (s *Server) kickClient(r *http.Request) (object, error) {
	id := r.PathValue("id")
	if own, err := strconv.ParseUint(id, 10, 64); err == nil && strconv.FormatUint(own, 10) == id && s.config.Sessions.Kick(own) {
		return s.identity(object{}), nil
	}
	for _, a := range s.askOrigins(r.Context(), http.MethodDelete, "/api/v1/clients/"+url.PathEscape(id)) {
		if a.err == nil {
			return s.identity(object{"origin": a.origin}), nil
		}
	}
	return nil, fmt.Errorf("client %q: %w", id, lb.ErrNotFound)
}

// summaries merges the origins' load reports.
func (s *Server) summaries(r *http.Request) (object, error) {
	answers := s.askOrigins(r.Context(), http.MethodGet, "/api/v1/summaries")
	sum := object{"ok": true, "now_ms": time.Now().UnixMilli()}
	count := 0
	for _, a := range answers {
		if report, ok := a.body["data"].(object); ok {
			count++
			addUp(sum, report, count)
		}
	}
	return s.identity(object{"data": sum, "missing": failedOrigins(answers)}), nil
}

// addUp merges the nth origin's figures into sum. Amounts are added, percentages and loads are
// averaged, and other fields keep their first value.
func addUp(sum, more object, nth int) {
	for name, value := range more {
		before, known := sum[name]
		if !known {
			sum[name] = value
			continue
		}
		switch value := value.(type) {
		case object:
			if before, ok := before.(object); ok {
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

// Versions serves /api/v1/versions in SRS's format.
func (s *Server) Versions() http.Handler {
	numbers := versionNumbers(s.config.Version)
	return action(func(*http.Request) (object, error) {
		return s.identity(withData(object{
			"name": "srsx", "version": s.config.Version, "major": numbers[0], "minor": numbers[1], "revision": numbers[2],
		})), nil
	})
}

// versionNumbers returns major, minor and revision of a version such as v1.2.3-4-gabcdef.
// A build without a tag counts as 0.1.0: SRS's clients take 0.0 for an invalid answer.
func versionNumbers(version string) (n [3]int) {
	_, err := fmt.Sscanf(strings.TrimPrefix(version, "v"), "%d.%d.%d", &n[0], &n[1], &n[2])
	if err != nil || n == [3]int{} {
		return [3]int{0, 1, 0}
	}
	return n
}

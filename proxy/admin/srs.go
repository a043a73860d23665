package admin

import (
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/sessions"
)

const versionsPath = "/api/v1/versions"

// SRS returns a handler for SRS's own HTTP API and web console, at /api/ and /console/. It merges
// the responses of all origins.
func (s *Server) SRS() http.Handler {
	mux := http.NewServeMux()
	handle := func(pattern string, do action) { mux.Handle(pattern, s.guardSRS(do.ServeHTTP)) }
	for _, name := range []string{"vhosts", "streams", "clients"} {
		all := func(r *http.Request) (object, error) { return s.srsList(r, name) }
		handle("GET /api/v1/"+name, all)
		handle("GET /api/v1/"+name+"/{$}", all) // SRS's canonical path
		handle("GET /api/v1/"+name+"/{id}", func(r *http.Request) (object, error) { return s.srsEntry(r, name) })
	}
	handle("DELETE /api/v1/clients/{id}", s.kickClient)
	handle("GET /api/v1/summaries", s.summaries)
	for _, path := range []string{
		"{$}", "v1/{$}", "v1/authors", "v1/features", "v1/rusages", "v1/meminfos", "v1/self_proc_stats", "v1/system_proc_stats", "v1/raw",
	} {
		handle("GET /api/"+path, s.fromAnyOrigin)
	}
	handle("GET /api/v1/clusters", s.clusters)
	mux.Handle("GET /console/", s.guardSRS(s.serveSRSConsole))
	guarded := withJSONP(mux)
	versions := s.Versions()
	cors := newAPICORS(s)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := proxy.CheckHops(r.Header.Get(proxy.HopHeader), ""); err != nil { // edges that list each other
			reply(w, nil, proxy.RefusalOf(err))
			return
		}
		if r.URL.Path == versionsPath {
			cors.add(w, r)
			versions.ServeHTTP(w, r)
		} else if s.checkAddr(w, r) {
			cors.add(w, r)
			if r.Method != http.MethodOptions {
				guarded.ServeHTTP(w, r)
			}
		}
	})
}

const srsPageSize = 10 // the default of SRS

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

// srsList serves the vhosts, streams or clients.
func (s *Server) srsList(r *http.Request, name string) (object, error) {
	part, err := pageOf(r, srsPageSize)
	if err != nil {
		return nil, err
	}
	entries, answers := s.srsEntries(r, name, part.start+part.count)
	return s.identity(object{name: part.of(entries), "missing": failedOrigins(answers)}), nil
}

// srsEntries returns at least the first count entries of a list.
func (s *Server) srsEntries(r *http.Request, name string, count int) ([]object, []srsAnswer) {
	switch s.config.Role {
	case "edge":
		return s.edgeEntries(r, name), nil
	case "both":
		return s.entriesWithViewers(r, name)
	default:
		return s.originEntries(r, name, count)
	}
}

func (s *Server) originEntries(r *http.Request, name string, count int) ([]object, []srsAnswer) {
	if name == "vhosts" {
		merged, _, answers := s.askVHosts(r)
		return merged, answers
	}
	answers := s.askOrigins(r, http.MethodGet, "/api/v1/"+name+"/?start=0&count="+strconv.Itoa(count))
	return entriesOf(answers, name), answers
}

// askVHosts merges the origins' vhosts by name. byID finds a vhost by its id on any origin.
func (s *Server) askVHosts(r *http.Request) (merged []object, byID map[string]object, answers []srsAnswer) {
	answers = s.askOrigins(r, http.MethodGet, "/api/v1/vhosts/?start=0&count=10000")
	merged = []object{}
	byID = make(map[string]object)
	byName := make(map[string]object)
	for _, entry := range entriesOf(answers, "vhosts") {
		id, _ := entry["id"].(string)
		name, _ := entry["name"].(string)
		origin := entry["origin"]
		delete(entry, "origin")
		sum := byName[name]
		if sum == nil {
			entry["origins"] = []any{origin}
			sum = entry
			byName[name] = entry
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

// srsEntry serves one entry of a list.
func (s *Server) srsEntry(r *http.Request, list string) (object, error) {
	id := r.PathValue("id")
	name := strings.TrimSuffix(list, "s")
	var entries []object
	if s.config.Role == "edge" || s.config.Role == "both" {
		entries, _ = s.srsEntries(r, list, allEntries)
	}
	if list == "clients" { // hooks name a client by its session
		entries = append(entries, s.ownClients(func(e *sessions.Entry) bool { return strconv.FormatUint(e.ID, 10) == id })...)
	}
	entry := indexBy(entries, "id")[id]
	if entry == nil {
		entry = s.originEntry(r, name, id)
	}
	if entry == nil {
		return nil, fmt.Errorf("%s %q: %w", name, id, lb.ErrNotFound)
	}
	return s.identity(object{name: entry}), nil
}

// originEntry returns an entry from the origin that knows its id, or nil.
func (s *Server) originEntry(r *http.Request, name, id string) object {
	if name == "vhost" {
		_, byID, _ := s.askVHosts(r)
		return byID[id]
	}
	for _, a := range s.askOrigins(r, http.MethodGet, "/api/v1/"+name+"s/"+url.PathEscape(id)) {
		if fields, ok := a.body[name].(object); ok {
			fields["origin"] = a.origin
			return fields
		}
	}
	return nil
}

// fromAnyOrigin serves what describes one process and cannot be merged.
func (s *Server) fromAnyOrigin(r *http.Request) (object, error) {
	path := r.URL.Path
	if path == "/api/v1/raw" {
		if r.URL.Query().Get("rpc") != "raw" { // the others change an origin by a GET
			return nil, refuse(http.StatusForbidden, "only rpc=raw is served here: reload each origin at its own API")
		}
		path += "?rpc=raw"
	}
	response, err := s.fetchAny(r, http.MethodGet, path)
	if err != nil {
		return nil, err
	}
	body, err := s.decodeResponse(response)
	if err != nil {
		return nil, refuse(http.StatusBadGateway, fmt.Sprintf("origin %s %v", response.origin, err))
	}
	body["origin"] = response.origin
	return s.identity(body), nil
}

// clusters serves the answer of the origin that has the stream in the query.
func (s *Server) clusters(r *http.Request) (object, error) {
	query := r.URL.Query()
	query.Del("callback")
	answers := s.askOrigins(r, http.MethodGet, r.URL.Path+"?"+query.Encode())
	found := object{}
	for _, a := range answers {
		if data, ok := a.body["data"].(object); ok && found["origin"] == nil {
			found = data
		}
	}
	return s.identity(object{"data": found, "missing": failedOrigins(answers)}), nil
}

// kickClient ends a session of this peer or a client of an origin. SRS's ids have eight characters,
// which may all be digits.
func (s *Server) kickClient(r *http.Request) (object, error) {
	id := r.PathValue("id")
	if own, err := strconv.ParseUint(id, 10, 64); err == nil && strconv.FormatUint(own, 10) == id && s.config.Sessions.Kick(own) {
		return s.identity(object{}), nil
	}
	for _, a := range s.askOrigins(r, http.MethodDelete, "/api/v1/clients/"+url.PathEscape(id)) {
		if a.err == nil {
			return s.identity(object{"origin": a.origin}), nil
		}
	}
	return nil, fmt.Errorf("client %q: %w", id, lb.ErrNotFound)
}

// summaries merges the origins' load reports.
func (s *Server) summaries(r *http.Request) (object, error) {
	answers := s.askOrigins(r, http.MethodGet, "/api/v1/summaries")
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
	return withJSONP(action(func(*http.Request) (object, error) {
		return s.identity(withData(object{
			"name": "srsx", "version": s.config.Version, "major": numbers[0], "minor": numbers[1], "revision": numbers[2],
		})), nil
	}))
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

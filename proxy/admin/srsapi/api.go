// Package srsapi serves SRS's own HTTP API for tools made for SRS. It asks all origins, merges their
// responses, and adds the viewers that only an edge knows.
package srsapi

import (
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/admin/jsonapi"
	"srsx/proxy/session/sessions"
	"srsx/proxy/transport/cors"
	"srsx/proxy/transport/hop"
	"srsx/proxy/transport/uplink"
)

type object = jsonapi.Object

// Sessions is the part of the session table that the API uses.
type Sessions interface {
	All() []*sessions.Entry
	Kick(id uint64) bool
}

// Config configures an [API]. All fields but Redact and Uplink are required.
type Config struct {
	Origins  func() []lb.OriginStatus
	Sessions Sessions
	Role     proxy.PeerRole // edge and both list their own viewers
	Version  string
	Features func() []string // see [Versions]

	// CheckAddr returns false if it has refused a request for its address. Guard enforces the other
	// access rules.
	CheckAddr func(http.ResponseWriter, *http.Request) bool
	Guard     func(http.HandlerFunc) http.Handler
	// Credentials returns those for an origin's API on behalf of a request, or "".
	Credentials func(lb.Origin, *http.Request) string

	Redact func(url string) string // removes clients' credentials; default: none
	// StreamBeforeToken is [discovery.Finder.StreamBeforeToken].
	StreamBeforeToken func(url string) (stream lb.Stream, isSplit bool)

	Uplink *uplink.Dialer // does TLS to origins; optional
}

// API serves SRS's HTTP API and web console, at /api/ and /console/.
type API struct {
	config   Config
	origins  *originClient
	policies *cors.Cache[corsQuestion, http.Header]
	versions http.Handler
	guarded  http.Handler
}

// New returns the API.
func New(config Config) *API {
	a := &API{
		config: config, origins: newOriginClient(config), versions: Versions(config.Version, config.Features),
		policies: cors.NewCache[corsQuestion, http.Header](cors.Config{Size: 256, TTL: 10 * time.Second, Rate: 10, Burst: 20}),
	}
	a.guarded = withJSONP(a.routes(config.Guard))
	return a
}

func (a *API) routes(guard func(http.HandlerFunc) http.Handler) http.Handler {
	mux := http.NewServeMux()
	handle := func(pattern string, do jsonapi.Action) { mux.Handle(pattern, guard(do.ServeHTTP)) }
	for _, name := range []string{"vhosts", "streams", "clients"} {
		all := func(r *http.Request) (object, error) { return a.list(r, name) }
		handle("GET /api/v1/"+name, all)
		handle("GET /api/v1/"+name+"/{$}", all) // SRS's canonical path
		handle("GET /api/v1/"+name+"/{id}", func(r *http.Request) (object, error) { return a.entry(r, name) })
	}
	handle("DELETE /api/v1/clients/{id}", a.kickClient)
	handle("GET /api/v1/summaries", a.summaries)
	for _, path := range []string{
		"{$}", "v1/{$}", "v1/authors", "v1/features", "v1/rusages", "v1/meminfos", "v1/self_proc_stats", "v1/system_proc_stats", "v1/raw",
	} {
		handle("GET /api/"+path, a.fromAnyOrigin)
	}
	handle("GET /api/v1/clusters", a.clusters)
	mux.Handle("GET /console/", guard(a.serveConsole))
	return mux
}

func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	err := hop.Check(r.Header.Get(hop.Header), "") // edges may list each other
	if err != nil {
		jsonapi.Reply(w, nil, proxy.RefusalOf(err))
		return
	}
	if r.URL.Path == versionsPath {
		a.addCORS(w, r)
		a.versions.ServeHTTP(w, r)
		return
	}
	if !a.config.CheckAddr(w, r) {
		return
	}
	a.addCORS(w, r)
	if r.Method != http.MethodOptions {
		a.guarded.ServeHTTP(w, r)
	}
}

// identity adds the fields that every SRS response has.
func identity(more object) object {
	more["server"] = "srsx"
	more["service"] = "srsx"
	more["pid"] = strconv.Itoa(os.Getpid())
	return more
}

// fromAnyOrigin serves what describes one process and cannot be merged.
func (a *API) fromAnyOrigin(r *http.Request) (object, error) {
	path := r.URL.Path
	if path == "/api/v1/raw" {
		if r.URL.Query().Get("rpc") != "raw" { // the others change an origin by a GET
			return nil, jsonapi.Refuse(http.StatusForbidden, "only rpc=raw is served here: reload each origin at its own API")
		}
		path += "?rpc=raw"
	}
	response, err := a.origins.fetchAny(r, http.MethodGet, path)
	if err != nil {
		return nil, err
	}
	body, err := a.origins.decode(response)
	if err != nil {
		return nil, jsonapi.Refuse(http.StatusBadGateway, fmt.Sprintf("origin %s %v", response.origin, err))
	}
	body["origin"] = response.origin
	return identity(body), nil
}

// clusters serves the answer of the origin that has the stream in the query.
func (a *API) clusters(r *http.Request) (object, error) {
	query := r.URL.Query()
	query.Del("callback")
	answers := a.origins.askAll(r, http.MethodGet, r.URL.Path+"?"+query.Encode())
	found := object{}
	for _, answer := range answers {
		if data, ok := answer.body["data"].(object); ok && found["origin"] == nil {
			found = data
		}
	}
	return identity(object{"data": found, "missing": failedOrigins(answers)}), nil
}

// kickClient ends a session of this peer or a client of an origin. SRS's ids have eight characters,
// which may all be digits.
func (a *API) kickClient(r *http.Request) (object, error) {
	id := r.PathValue("id")
	own, err := strconv.ParseUint(id, 10, 64)
	isSessionID := err == nil && strconv.FormatUint(own, 10) == id
	if isSessionID && a.config.Sessions.Kick(own) {
		return identity(object{}), nil
	}
	for _, answer := range a.origins.askAll(r, http.MethodDelete, "/api/v1/clients/"+url.PathEscape(id)) {
		if answer.err == nil {
			return identity(object{"origin": answer.origin}), nil
		}
	}
	return nil, fmt.Errorf("client %q: %w", id, lb.ErrNotFound)
}

// summaries merges the origins' load reports.
func (a *API) summaries(r *http.Request) (object, error) {
	answers := a.origins.askAll(r, http.MethodGet, "/api/v1/summaries")
	sum := object{"ok": true, "now_ms": time.Now().UnixMilli()}
	count := 0
	for _, answer := range answers {
		if report, ok := answer.body["data"].(object); ok {
			count++
			addUp(sum, report, count)
		}
	}
	return identity(object{"data": sum, "missing": failedOrigins(answers)}), nil
}

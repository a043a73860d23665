package admin_test

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/lb"
	"srsx/lb/liveness"
	"srsx/lb/local"
	"srsx/proxy/admin"
	"srsx/proxy/admin/client"
	"srsx/proxy/inet"
	"srsx/proxy/origin/health"
	"srsx/proxy/origin/registration"
	"srsx/proxy/session/routing"
	"srsx/test/kit/proxytest"
)

func TestMain(m *testing.M) { proxytest.VerifyMain(m) }

type api struct {
	*admin.Server
	handler  http.Handler
	balancer *local.Balancer
}

// start returns an API whose probes always succeed, so that no test address is dialed.
func start(t *testing.T, change func(*admin.Config)) api {
	t.Helper()
	return startWith(t, func(context.Context, lb.Origin) error { return nil }, change)
}

func startWith(t *testing.T, probe liveness.Prober, change func(*admin.Config)) api {
	t.Helper()
	b := local.New(local.Config{Peer: "p", Probe: probe})
	t.Cleanup(func() { _ = b.Close() })
	allow, err := inet.ParseNetworks("127.0.0.0/8", "::1", "10.0.0.0/8")
	if err != nil {
		t.Fatal(err)
	}
	senders := inet.Networks{netip.MustParsePrefix("10.0.0.0/8"), netip.MustParsePrefix("203.0.113.0/24")}
	registry := prometheus.NewRegistry()
	registry.MustRegister(admin.NewCollector(b))
	config := admin.Config{
		Probe:    health.Checker{}.Check,
		Balancer: b, Gatherer: registry, Version: "test",
		Leader: func() string { return "p" },
		Members: func() []client.Member {
			return []client.Member{{Name: "p", State: "alive", Role: "leader", Leader: true}}
		},
		Origins: registration.Rules{Allow: allow, Senders: senders, Own: []netip.AddrPort{netip.MustParseAddrPort("0.0.0.0:11935")}},
	}
	if change != nil {
		change(&config)
	}
	if config.Sessions == nil {
		config.Sessions = routing.New(config.Balancer, routing.Config{})
	}
	server := admin.NewServer(config)
	return api{server, server, b}
}

// runInBackground records events until the test ends.
func (a api) runInBackground(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- a.Run(ctx) }()
	t.Cleanup(func() { cancel(); <-ended }) //nolint:errcheck // canceled
}

// call sends a request as from an address and returns status and body.
func (a api) call(method, path, body, from string, header ...string) (int, map[string]any) {
	r := httptest.NewRequest(method, path, strings.NewReader(body))
	r.RemoteAddr = from + ":5000"
	r.Host = "127.0.0.1:12025"
	if body != "" {
		r.Header.Set("Content-Type", "application/json")
	}
	for i := 0; i+1 < len(header); i += 2 {
		if header[i] == "Host" {
			r.Host = header[i+1]
			continue
		}
		r.Header.Set(header[i], header[i+1])
	}
	w := httptest.NewRecorder()
	a.handler.ServeHTTP(w, r)
	var decoded map[string]any
	d := json.NewDecoder(w.Body)
	if err := d.Decode(&decoded); err != nil {
		return w.Code, nil
	}
	if _, err := d.Token(); err != io.EOF {
		return w.Code, map[string]any{"error": "more than one reply"}
	}
	return w.Code, decoded
}

func TestAccessRules(t *testing.T) {
	a := start(t, func(c *admin.Config) { c.Access = admin.Access{Token: "secret"} })
	for _, test := range []struct {
		name, method, path, from string
		header                   []string
		want                     int
	}{
		{"livez from anywhere", "GET", "/livez", "9.9.9.9", nil, 200},
		{"readyz from anywhere", "GET", "/readyz", "9.9.9.9", nil, 200},
		{"versions from anywhere", "GET", "/api/v1/versions", "9.9.9.9", nil, 200},
		{"metrics from anywhere", "GET", "/metrics", "9.9.9.9", nil, 200},
		{"origins from elsewhere", "GET", "/api/v1/origins", "9.9.9.9", nil, 401},
		{"origins with the token", "GET", "/api/v1/origins", "9.9.9.9", []string{"Authorization", "Bearer secret"}, 200},
		{"origins with a wrong token", "GET", "/api/v1/origins", "127.0.0.1", []string{"Authorization", "Bearer wrong"}, 401},
		{"origins from this host", "GET", "/api/v1/origins", "127.0.0.1", nil, 200},
		{"IPv6 loopback", "GET", "/api/v1/origins", "[::1]", nil, 200},
		{"a proxy on this host", "GET", "/api/v1/origins", "127.0.0.1", []string{"X-Forwarded-For", "127.0.0.1"}, 401},
		{"a rebound name", "GET", "/api/v1/origins", "127.0.0.1", []string{"Host", "evil.example"}, 403},
		{"localhost", "GET", "/api/v1/origins", "127.0.0.1", []string{"Host", "localhost:12025"}, 200},
		{"another site's page", "DELETE", "/api/v1/origins/x", "127.0.0.1", []string{"Origin", "http://evil.example"}, 403},
		{"our own page", "DELETE", "/api/v1/origins/x", "127.0.0.1", []string{"Origin", "http://127.0.0.1:12025"}, 404},
		{"a form", "PUT", "/api/v1/origins/x/ready", "127.0.0.1", []string{"Content-Type", "text/plain"}, 415},
		{"unknown path", "GET", "/nothing", "127.0.0.1", nil, 404},
		{"a path that is not clean", "GET", "//livez", "127.0.0.1", nil, 404},
		{"a path that goes up", "GET", "/api/v1/x/../origins", "127.0.0.1", nil, 404},
		{"wrong method", "POST", "/api/v1/origins", "127.0.0.1", nil, 405},
	} {
		if got, body := a.call(test.method, test.path, "", test.from, test.header...); got != test.want {
			t.Errorf("%s: %d %v; want %d", test.name, got, body, test.want)
		}
	}
}

func TestRegisterTokenInThePath(t *testing.T) {
	a := start(t, func(c *admin.Config) { c.Access = admin.Access{RegisterToken: "t0"} })
	beat := heartbeat("vid-1", "1", "10.0.0.5", "1935")
	for path, want := range map[string]int{
		"/api/v1/srs/register": 401, "/api/v1/srs/register/wrong": 401, "/api/v1/srs/register/t0": 200,
	} {
		if got, body := a.call("POST", path, beat, "10.0.0.5"); got != want {
			t.Errorf("%s: %d %v; want %d", path, got, body, want)
		}
	}
}

func TestOperatorRoutes(t *testing.T) {
	a := start(t, nil)
	for _, id := range []string{"a", "b"} {
		a.call("POST", "/api/v1/srs/register", heartbeat(id, "1", "10.0.0.5", "1935"), "10.0.0.5")
	}
	lease, err := a.balancer.Acquire(t.Context(), lb.Want{Stream: lb.Stream{VHost: lb.DefaultVHost, App: "a/b", Name: "s"}})
	if err != nil {
		t.Fatal(err)
	}
	to := "a"
	if lease.Origin.ID == "a" {
		to = "b"
	}
	const path = "/api/v1/placements/__defaultVhost__/a%2Fb/s"
	for _, step := range []struct {
		method, path, body string
		want               int
	}{
		{"GET", path, "", 200},
		{"GET", path + "/explain", "", 200},
		{"GET", path + "/explain?protocol=nonsense", "", 400},
		{"PUT", path, `{"origin":"` + to + `"}`, 200},
		{"PUT", path, `{"origin":"unknown"}`, 404},
		{"GET", path + "/history", "", 200},
		{"DELETE", path, "", 200},
		{"GET", path, "", 404},
		{"PUT", "/api/v1/origins/a/drain", `{"deadline":"1h"}`, 200},
		{"PUT", "/api/v1/origins/a/drain", `{"deadline":"soon"}`, 400},
		{"PUT", "/api/v1/origins/a/ready", `{}`, 200},
		{"PUT", "/api/v1/origins/a/weight", `{"weight":5}`, 200},
		{"PUT", "/api/v1/origins/a/weight", `{}`, 400},
		{"DELETE", "/api/v1/origins/a", "", 200},
		{"DELETE", "/api/v1/origins/a", "", 404},
		{"DELETE", "/api/v1/sessions/99", "", 404},
		{"GET", "/api/v1/placements?start=x", "", 400},
		{"GET", "/api/v1/status/leader", "", 200},
	} {
		if got, body := a.call(step.method, step.path, step.body, "127.0.0.1"); got != step.want {
			t.Errorf("%s %s: %d %v; want %d", step.method, step.path, got, body, step.want)
		}
	}
}

func TestChangesAreLoggedAtAnyLevel(t *testing.T) {
	var log bytes.Buffer
	a := start(t, func(c *admin.Config) {
		c.Log = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelError}))
	})
	a.register(heartbeat("v", "1", "10.0.0.5", "1935"), "10.0.0.5")
	a.call("PUT", "/api/v1/origins/v/weight", `{"weight": 7}`, "127.0.0.1")
	a.call("DELETE", "/api/v1/origins/v", "", "9.9.9.9")
	for _, want := range []string{"origin registered", "changed by API", "weight=7", "change refused by API"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log of errors has no %q:\n%s", want, log.String())
		}
	}
}

package agent_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/waittest"
)

// beatFrom sends the heartbeat of an origin at ip from a host, and returns the status.
func beatFrom(t *testing.T, p *agenttest.Peer, host, id, ip string) int {
	t.Helper()

	status, _ := p.From(host).Call(t, "POST", agenttest.RegisterPath, agenttest.Heartbeat(id, "1", ip, "1935"))

	return status
}

func TestOnlyNamedHostsRegisterWithoutAToken(t *testing.T) {
	t.Parallel()

	const host = "10.99.0.7"
	for config, want := range map[string]int{
		"":                                       http.StatusForbidden,
		"origin-allow: 10.99.1.0/24":             http.StatusForbidden,
		"origins: [{id: o, weight: 5}]":          http.StatusForbidden,
		"origins: [{id: o, address: 10.99.0.8}]": http.StatusForbidden,
		"origin-allow: 10.99.0.0/24":             http.StatusOK,
		"system-allow: 10.99.0.0/24":             http.StatusOK,
		"origins: [{id: o, address: 10.99.0.7}]": http.StatusOK,
		"{system-allow: 10.0.0.0/8, origin-allow: 10.99.1.0/24}": http.StatusForbidden,
	} {
		p := agenttest.Start(t, agenttest.Options{Config: config, Defaults: true})
		status := beatFrom(t, p, host, "o", host)
		if isKnown := p.State(t, "o") != ""; status != want || isKnown != (want == http.StatusOK) {
			t.Errorf("with %q: status %d, registered %t; want %d", config, status, isKnown, want)
		}
	}
}

func TestStatusHasTheLineThatAdmitsAnOrigin(t *testing.T) {
	t.Parallel()

	p := agenttest.Start(t, agenttest.Options{Config: "log-level: info"})
	for _, host := range []string{"10.99.0.7", "2001:db8::7"} {
		beatFrom(t, p, host, host, host)

		_, out, _ := p.Run("status")
		line := regexp.MustCompile("`(origin-allow: .*)`").FindStringSubmatch(out)
		if line == nil {
			t.Fatalf("status has no line to add:\n%s", out)
		}

		p.WriteConfig(t, line[1])
		p.MustRun(t, "reload")
		if status := beatFrom(t, p, host, host, host); status != http.StatusOK {
			t.Errorf("with %q: status %d; want 200", line[1], status)
		}
	}
}

func TestKnownOriginsStayUntilTheyAreRemoved(t *testing.T) {
	t.Parallel()

	const host, nat, stranger = "10.99.0.7", "198.51.100.1", "198.51.100.2"
	p := agenttest.Start(t, agenttest.Options{Config: "origin-allow: [10.99.0.0/24, " + nat + "]"})
	beatFrom(t, p, host, "plain", host)
	beatFrom(t, p, nat, "hidden", "10.99.0.8")
	p.WriteConfig(t, "log-level: info")
	p.MustRun(t, "reload")

	for _, beat := range []struct {
		from, id, ip string
		want         int
	}{
		{host, "plain", host, http.StatusOK},
		{nat, "hidden", "10.99.0.8", http.StatusOK},
		{nat, "another", "10.99.0.8", http.StatusForbidden},
		{stranger, "plain", host, http.StatusForbidden},
		{stranger, "plain", stranger, http.StatusForbidden},
	} {
		if status := beatFrom(t, p, beat.from, beat.id, beat.ip); status != beat.want {
			t.Errorf("%+v: status %d", beat, status)
		}
	}

	if _, out, _ := p.Run("doctor"); !strings.Contains(out, "no setting names "+host) {
		t.Errorf("doctor does not ask to name the host:\n%s", out)
	}

	p.MustRun(t, "origin", "remove", "plain")
	if status := beatFrom(t, p, host, "plain", host); status != http.StatusForbidden {
		t.Errorf("after the removal: status %d; want 403", status)
	}
}

func TestSinglePeerExpectsItsOriginsAfterRestarts(t *testing.T) {
	t.Parallel()

	// This file has only what 0.7.0 writes. Its origin does not answer yet.
	const host = "10.99.0.7"
	dir := t.TempDir()
	saved := filepath.Join(dir, "origins.json")
	if err := os.WriteFile(saved, fmt.Appendf(nil, `{"Rules":"","Origins":[{"ID":"o","IP":%q}]}`, host), 0o600); err != nil {
		t.Fatal(err)
	}

	first := agenttest.Start(t, agenttest.Options{Flags: []string{"-data-dir", dir}})
	waittest.Eventually(t, "the file is written again", func() bool {
		text, _ := os.ReadFile(saved)
		return strings.Contains(string(text), "Hosts")
	})
	first.Signals <- syscall.SIGINT
	first.Wait(t)

	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-data-dir", dir}})
	for from, want := range map[string]int{host: http.StatusOK, "10.99.0.8": http.StatusForbidden} {
		if status := beatFrom(t, p, from, from, from); status != want {
			t.Errorf("from %s: status %d; want %d", from, status, want)
		}
	}
}

// askPublicPort sends a request from loopback, as a web server on the peer's host does. header may be empty.
func askPublicPort(t *testing.T, url, header string) (status int, body string) {
	t.Helper()

	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	if name, value, ok := strings.Cut(header, ": "); ok {
		request.Header.Set(name, value)
	}

	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)

	return response.StatusCode, string(text)
}

func TestLoopbackHasNoRightsAtTheAPIOfSRS(t *testing.T) {
	t.Parallel()

	for _, test := range []struct {
		config, header string
		want           int
	}{
		{"", "", http.StatusUnauthorized},
		{"api-needs-login: false", "", http.StatusOK},
		{"token: t0ken", "Authorization: Bearer t0ken", http.StatusOK},
		{"{token: t0ken, system-allow: 203.0.113.0/24}", "Authorization: Bearer t0ken", http.StatusForbidden},
	} {
		p := agenttest.Start(t, agenttest.Options{Config: test.config, Defaults: true})
		if status, body := askPublicPort(t, "http://"+p.API+"/api/v1/clients/", test.header); status != test.want {
			t.Errorf("%+v: %d %s", test, status, body)
		}
	}
}

func TestLoopbackNamesAClientOnlyIfItIsTrusted(t *testing.T) {
	t.Parallel()

	for _, test := range []struct {
		config string
		want   bool
	}{
		{"player-list: 203.0.113.0/24", false},
		{"player-list: 127.0.0.1", false}, // the request says that it is forwarded
		{"{player-list: 203.0.113.0/24, trusted: 127.0.0.1}", true},
	} {
		p := agenttest.Start(t, agenttest.Options{Config: test.config, Defaults: true})
		_, body := askPublicPort(t, "http://"+p.HTTP+"/player.json", "X-Forwarded-For: 203.0.113.7")
		if !strings.Contains(body, fmt.Sprintf(`"listed":%t`, test.want)) {
			t.Errorf("%+v: %s", test, body)
		}
	}
}

func TestLoopbackIsLimitedLikeAnyAddress(t *testing.T) {
	t.Parallel()

	p := agenttest.Start(t, agenttest.Options{Config: "limits: {connections_per_address: 1}", Defaults: true})
	for range 2 {
		conn, err := net.Dial("tcp", p.RTMP)
		if err == nil { // the reset may come first
			t.Cleanup(func() { _ = conn.Close() })
		}
	}

	waittest.Eventually(t, "the second is rejected", func() bool { return p.Metric(t, "srsx_connections_rejected_total") > 0 })
}

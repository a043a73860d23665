package agent_test

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/bluenviron/gortmplib/pkg/amf0"

	"srsx/cluster/transport/keyring"
	"srsx/proxy/transport/hop"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
)

// Behind the PROXY protocol, the client's address counts, not the load balancer's.
func TestRemoteClientsNeedAToken(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-token", "secret"}})
	for _, address := range []string{agenttest.RemoteIP, "2001:db8::9"} {
		remote := p.From(address)
		for path, want := range map[string]int{
			"/livez": 200, "/readyz": 200, "/metrics": 200, "/api/v1/versions": 200, "/debug/pprof/": 404,
			"/api/v1/origins": 401, "/api/v1/origins/x": 401, "/api/v1/placements": 401, "/api/v1/placements/v/a/n": 401,
			"/api/v1/placements/v/a/n/explain": 401, "/api/v1/placements/v/a/n/history": 401, "/api/v1/sessions": 401,
			"/api/v1/members": 401, "/api/v1/status/leader": 401, "/api/v1/events": 401,
		} {
			if status, body := remote.Call(t, "GET", path, ""); status != want {
				t.Errorf("%s: GET %s = %d %s; want %d", address, path, status, body, want)
			}
			if want == http.StatusUnauthorized && path != "/api/v1/events" {
				if status, body := remote.With("Authorization", "Bearer secret").Call(t, "GET", path, ""); status == want {
					t.Errorf("%s: GET %s with the token = %d %s", address, path, status, body)
				}
				if status, _ := remote.With("Authorization", "Bearer wrong").Call(t, "GET", path, ""); status != want {
					t.Errorf("%s: GET %s with a wrong token = %d; want %d", address, path, status, want)
				}
				if status, body := p.Local().Call(t, "GET", path, ""); status == want {
					t.Errorf("this host: GET %s = %d %s", path, status, body)
				}
			}
		}
		for _, write := range [][2]string{
			{"PUT", "/api/v1/origins/x/drain"},
			{"PUT", "/api/v1/origins/x/ready"},
			{"PUT", "/api/v1/origins/x/weight"},
			{"DELETE", "/api/v1/origins/x"},
			{"PUT", "/api/v1/placements/v/a/n"},
			{"DELETE", "/api/v1/placements/v/a/n"},
			{"DELETE", "/api/v1/sessions/1"},
		} {
			if status, body := remote.Call(t, write[0], write[1], `{}`); status != http.StatusUnauthorized {
				t.Errorf("%s: %s %s = %d %s; want 401", address, write[0], write[1], status, body)
			}
		}
		if status, body := remote.Call(t, "POST", agenttest.RegisterPath, agenttest.Heartbeat("v"+address, "1", address, "1935")); status != http.StatusForbidden {
			t.Errorf("%s registers itself = %d %s; want 403", address, status, body)
		}
	}
	// A request that a local proxy forwards is not local.
	for _, header := range []string{"X-Forwarded-For", "X-Real-IP", "Forwarded"} {
		if status, _ := p.Local().With(header, "127.0.0.1").Call(t, "GET", "/api/v1/origins", ""); status != http.StatusUnauthorized {
			t.Errorf("with %s: %d; want 401", header, status)
		}
	}
}

func TestProxyProtocolNeedsATrustedSource(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-trusted", "192.0.2.0/24"}})
	conn, err := net.Dial("tcp", p.System)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := fmt.Fprintf(conn, "PROXY TCP4 127.0.0.1 127.0.0.1 1 2\r\nGET /api/v1/members HTTP/1.1\r\nHost: %s\r\n\r\n", p.System); err != nil {
		t.Fatal(err)
	}
	// Bytes left unread may reset the connection, and the answer be lost.
	if answer, _ := io.ReadAll(conn); len(answer) > 0 && !bytes.HasPrefix(answer, []byte("HTTP/1.1 400 ")) {
		t.Errorf("a PROXY header from an address that is not trusted = %s; want it refused as no HTTP", answer)
	}
}

func TestRegisterTokenGoesInThePath(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-register-token", "t0"}})
	beat := agenttest.Heartbeat("v", "1", agenttest.RemoteIP, "1935")
	for path, want := range map[string]int{
		agenttest.RegisterPath: 401, agenttest.RegisterPath + "/": 401, agenttest.RegisterPath + "/t1": 401, agenttest.RegisterPath + "?token=t0": 401, agenttest.RegisterPath + "/t0": 200,
	} {
		if status, body := p.From(agenttest.RemoteIP).Call(t, "POST", path, beat); status != want {
			t.Errorf("%s = %d %s; want %d", path, status, body, want)
		}
	}
	if status, _ := p.Local().Call(t, "POST", agenttest.RegisterPath, beat); status != http.StatusUnauthorized {
		t.Errorf("without the token from this host = %d; want 401: it is needed from everywhere", status)
	}
	open := agenttest.Start(t, agenttest.Options{Flags: []string{"-origin-allow", agenttest.RemoteIP}})
	if status, body := open.From(agenttest.RemoteIP).Call(t, "POST", agenttest.RegisterPath+"/any", beat); status != http.StatusOK {
		t.Errorf("a token where none is needed = %d %s; want it taken", status, body)
	}
	for _, token := range []string{"", "any"} {
		if status, body := open.From(agenttest.RemoteIP).With("Authorization", "Bearer "+token).Call(t, "GET", "/api/v1/origins", ""); status != http.StatusUnauthorized {
			t.Errorf("a remote client with token %q where there is none = %d %s; want 401", token, status, body)
		}
	}
}

func TestCrossSiteRequestsAreRefused(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-advertise", "peer.example"}})
	own := "http://" + p.System
	for _, test := range []struct {
		name, method, path, body string
		header                   []string
		want                     int
	}{
		{"a form of another site", "PUT", "/api/v1/origins/x/ready", "x=1", []string{"Content-Type", "application/x-www-form-urlencoded"}, 415},
		{"plain text", "PUT", "/api/v1/origins/x/ready", "{}", []string{"Content-Type", "text/plain"}, 415},
		{"registering by plain text", "POST", agenttest.RegisterPath, agenttest.Heartbeat("v", "1", "127.0.0.1", "1"), []string{"Content-Type", "text/plain"}, 415},
		{"JSON with a charset", "PUT", "/api/v1/origins/x/ready", "{}", []string{"Content-Type", "application/json; charset=utf-8"}, 404},
		{"a page of another site", "PUT", "/api/v1/origins/x/ready", "{}", []string{"Origin", "http://evil.example"}, 403},
		{"a page of another site deletes", "DELETE", "/api/v1/origins/x", "", []string{"Origin", "http://evil.example"}, 403},
		{"a page of another site registers", "POST", agenttest.RegisterPath, agenttest.Heartbeat("v", "1", "127.0.0.1", "1"), []string{"Origin", "http://evil.example"}, 403},
		{"a page without a site", "DELETE", "/api/v1/origins/x", "", []string{"Origin", "null"}, 403},
		{"a page of another port", "DELETE", "/api/v1/origins/x", "", []string{"Origin", "http://127.0.0.1:1"}, 403},
		{"our own page", "DELETE", "/api/v1/origins/x", "", []string{"Origin", own}, 404},
		{"a rebound name", "GET", "/api/v1/origins", "", []string{"Host", "evil.example"}, 403},
		{"a rebound name and its page", "DELETE", "/api/v1/origins/x", "", []string{"Host", "evil.example", "Origin", "http://evil.example"}, 403},
		{"a rebound name registers", "POST", agenttest.RegisterPath, agenttest.Heartbeat("v", "1", "127.0.0.1", "1"), []string{"Host", "evil.example", "Origin", "http://evil.example"}, 403},
		{"localhost", "GET", "/api/v1/origins", "", []string{"Host", "localhost:12025"}, 200},
		{"the advertised name", "GET", "/api/v1/origins", "", []string{"Host", "peer.example"}, 200},
		{"the node's name", "GET", "/api/v1/origins", "", []string{"Host", "peer1:12025"}, 200},
		{"IPv6", "GET", "/api/v1/origins", "", []string{"Host", "[::1]:12025"}, 200},
	} {
		c := p.Local()
		for i := 0; i < len(test.header); i += 2 {
			c = c.With(test.header[i], test.header[i+1])
		}
		if status, body := c.Call(t, test.method, test.path, test.body); status != test.want {
			t.Errorf("%s: %d %s; want %d", test.name, status, body, test.want)
		}
	}
	if n := len(p.Origins(t)); n != 0 {
		t.Errorf("%d origins were registered; want none", n)
	}
}

func TestOriginAddressMustBeCallerOrAllowed(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-origin-allow", "10.0.0.0/8,127.0.0.1," + agenttest.RemoteIP}})
	_, rtmpPort, _ := strings.Cut(p.RTMP, ":")
	for _, test := range []struct {
		ip, rtmp, caller string
		want             int
	}{
		{agenttest.RemoteIP, "1935", agenttest.RemoteIP, 200},
		{"203.0.113.10", "1935", agenttest.RemoteIP, 403},
		{"10.1.2.3", "1935", agenttest.RemoteIP, 200},
		{"192.168.1.1", "1935", agenttest.RemoteIP, 403}, // in the default, not here
		{"127.0.0.1", rtmpPort, "127.0.0.1", 403},
		{"::ffff:127.0.0.1", rtmpPort, "127.0.0.1", 403},
		{"10.1.2.3", p.System, agenttest.RemoteIP, 403},
		{"169.254.0.1", "80", "169.254.0.1", 403}, // link-local
	} {
		beat := agenttest.Heartbeat("v", "1", test.ip, test.rtmp)
		if status, body := p.From(test.caller).Call(t, "POST", agenttest.RegisterPath, beat); status != test.want {
			t.Errorf("%s:%s from %s = %d %s; want %d", test.ip, test.rtmp, test.caller, status, body, test.want)
		}
		p.Local().Call(t, "DELETE", "/api/v1/origins/v", "")
	}
}

func TestAnAddressOverrideServesAnOriginInAContainer(t *testing.T) {
	t.Parallel()
	o := origintest.Start(t, origintest.Config{Server: "inner"})
	p := agenttest.Start(t, agenttest.Options{Config: "origins:\n  - {id: inner, address: 127.0.0.1, weight: 30}\norigin-allow: " + agenttest.RemoteIP})
	_, port, _ := strings.Cut(o.RTMP(), ":")
	if status, body := p.From(agenttest.RemoteIP).Call(t, "POST", agenttest.RegisterPath, agenttest.Heartbeat("inner", "1", "172.17.0.2", port)); status != http.StatusOK {
		t.Fatalf("register = %d %s", status, body)
	}
	if got := p.Origins(t)["inner"]; got.IP != "127.0.0.1" || got.Weight != 30 {
		t.Errorf("origin = %+v; want it at the address of the configuration", got)
	}
	p.Publish(t, "one")
	if !o.Publishing("live/one") {
		t.Error("the stream did not reach the origin")
	}
}

func TestARelayLoopIsRefused(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-data-dir", dir}})
	p.StartOrigin(t, origintest.Config{})
	id, err := os.ReadFile(filepath.Join(dir, "node-id"))
	if err != nil {
		t.Fatal(err)
	}
	mark := "another," + strings.TrimSpace(string(id))
	r, err := http.NewRequest(http.MethodGet, "http://"+p.HTTP+"/live/one.flv", nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set(hop.Header, mark)
	client := p.Local().Client
	response, err := client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	_ = response.Body.Close()
	if response.StatusCode != http.StatusLoopDetected {
		t.Errorf("HTTP with our own mark = %s; want 508", response.Status)
	}
	relay, err := mediatest.Dial(t.Context(), mediatest.Target{
		Addr: p.RTMP, TCURL: "rtmp://h/live", Connect: amf0.Object{{Key: hop.Property, Value: mark}},
	})
	if err == nil {
		err = relay.Play("one")
		relay.Close()
	}
	if err == nil || !strings.Contains(err.Error(), "loop") {
		t.Errorf("RTMP with our own mark = %v; want it refused as a loop", err)
	}
}

func TestInsecurePeerWarnsOnce(t *testing.T) {
	t.Parallel()

	const otherHost = "-retry-join=peer2.invalid:12027"
	cluster := func(host string) []string {
		return []string{"-bootstrap-expect", "1", "-cluster", host + ":0", "-gossip", host + ":0", "-advertise", "127.0.0.1"}
	}
	saved := t.TempDir()
	if _, err := keyring.Open(filepath.Join(saved, "keyring"), keyring.Generate()); err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		flags    []string
		insecure bool
	}{
		"single peer":      {[]string{"-system-api", ":0"}, false},
		"cluster here":     {cluster("0.0.0.0"), false},
		"other hosts":      {append(cluster("0.0.0.0"), otherHost), true},
		"with a key":       {append(cluster("0.0.0.0"), otherHost, "-encrypt", keyring.Generate().Encode()), false},
		"with a saved key": {append(cluster("0.0.0.0"), otherHost, "-data-dir", saved), false},
	} {
		p := agenttest.Start(t, agenttest.Options{Flags: test.flags})
		_, port, err := net.SplitHostPort(p.System)
		if err != nil {
			t.Fatal(err)
		}
		p.System = "127.0.0.1:" + port
		warnings := strings.Count(p.Log.String(), "INSECURE")
		var data struct{ Members []struct{ Insecure bool } }
		p.Get(t, "/api/v1/members", &data)
		if want := map[bool]int{true: 1}[test.insecure]; warnings != want || data.Members[0].Insecure != test.insecure {
			t.Errorf("%s: %d warnings, members say insecure=%v; want %v", name, warnings, data.Members[0].Insecure, test.insecure)
		}
		if out := p.MustRun(t, "members"); !strings.Contains(out, "INSECURE") || strings.Contains(out, "true") != test.insecure {
			t.Errorf("%s: members prints %s", name, out)
		}
	}
}

func TestThePublicAPIPortShowsOnlyVersions(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	client := p.Local().Client
	for path, want := range map[string]int{
		"/api/v1/versions": 200, "/api/v1/origins": 404, "/api/v1/members": 404, "/metrics": 404, agenttest.RegisterPath: 404, "/debug/pprof/": 404,
	} {
		response, err := client.Get("http://" + p.API + path)
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()
		if response.StatusCode != want {
			t.Errorf("%s at -api = %d; want %d", path, response.StatusCode, want)
		}
	}
}

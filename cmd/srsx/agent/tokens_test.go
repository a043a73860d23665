package agent_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/waittest"
)

const roles = `
tokens:
  - {name: monitoring, role: read, token: r1}
  - {name: deploy, role: write, token: w1, from: [203.0.113.0/24]}
  - {name: deploy, role: write, token: w2}
  - {name: origins, role: register, token: o1}
`

func TestTokensHaveRoles(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Config: roles, Flags: []string{"-token", "all"}})
	as := func(token string) agenttest.Caller {
		return p.From(agenttest.RemoteIP).With("Authorization", "Bearer "+token)
	}
	for _, c := range []struct {
		token, method, path string
		want                int
	}{
		{"r1", "GET", "/api/v1/origins", 200},
		{"r1", "GET", "/api/v1/snapshot", 403}, // it holds secrets
		{"r1", "DELETE", "/api/v1/origins/x", 403},
		{"w1", "DELETE", "/api/v1/origins/x", 404}, // no such origin
		{"w2", "DELETE", "/api/v1/origins/x", 404},
		{"all", "DELETE", "/api/v1/origins/x", 404},
		{"o1", "GET", "/api/v1/origins", 401},
		{"o1", "DELETE", "/api/v1/origins/x", 401},
	} {
		if status, body := as(c.token).Call(t, c.method, c.path, ""); status != c.want {
			t.Errorf("%s %s with %s = %d %s; want %d", c.method, c.path, c.token, status, body, c.want)
		}
	}
	if status, _ := p.From("198.51.100.1").With("Authorization", "Bearer w1").Call(t, "GET", "/api/v1/origins", ""); status != http.StatusUnauthorized {
		t.Errorf("a token from outside its networks = %d; want 401", status)
	}
	beat := agenttest.Heartbeat("v", "1", agenttest.RemoteIP, "1935")
	for path, want := range map[string]int{agenttest.RegisterPath: 401, agenttest.RegisterPath + "/r1": 401, agenttest.RegisterPath + "/o1": 200} {
		if status, body := p.From(agenttest.RemoteIP).Call(t, "POST", path, beat); status != want {
			t.Errorf("%s = %d %s; want %d", path, status, body, want)
		}
	}
}

func TestTokensAreChangedWithoutARestart(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Config: "tokens: [{name: ops, role: write, token: old}]\n"})
	good := func(token string) bool {
		status, _ := p.From(agenttest.RemoteIP).With("Authorization", "Bearer "+token).Call(t, "GET", "/api/v1/origins", "")
		return status == http.StatusOK
	}
	for _, step := range []struct {
		config   string
		old, new bool
	}{
		{"tokens: [{name: ops, role: write, token: old}, {name: ops, role: write, token: new}]\n", true, true},
		{"tokens: [{name: ops, role: write, token: new}]\n", false, true},
	} {
		p.ReloadWith(t, step.config, "configuration reloaded")
		if good("old") != step.old || good("new") != step.new {
			t.Errorf("after %s the old token is good: %t, the new one: %t", step.config, good("old"), good("new"))
		}
	}
}

func TestWritesAreLoggedWithTokenName(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Config: roles, Flags: []string{"-system-allow", "203.0.113.0/24"}})
	deploy := p.From(agenttest.RemoteIP).With("Authorization", "Bearer w1")
	deploy.Call(t, "DELETE", "/api/v1/placements/v/a/n", "")
	p.Local().Call(t, "PUT", "/api/v1/origins/x/weight", `{"weight": 1}`)
	p.From(agenttest.RemoteIP).With("Authorization", "Bearer r1").Call(t, "DELETE", "/api/v1/origins/x", "")
	p.From(agenttest.RemoteIP).Call(t, "POST", agenttest.RegisterPath+"/o1", agenttest.Heartbeat("v", "1", agenttest.RemoteIP, "1935"))
	p.From(agenttest.RemoteIP).Call(t, "POST", agenttest.RegisterPath+"/o1", agenttest.Heartbeat("v", "1", agenttest.RemoteIP, "1935")) // changes nothing
	p.From("198.51.100.1").With("Authorization", "Bearer w2").Call(t, "DELETE", "/api/v1/origins/far", "")                              // outside -system-allow
	for _, c := range []struct{ message, by, path string }{
		{"changed by API", "deploy", "/api/v1/placements/v/a/n"},
		{"changed by API", "this host", "/api/v1/origins/x/weight"},
		{"change refused by API", "monitoring", "/api/v1/origins/x"},
		{"change refused by API", "", "/api/v1/origins/far"},
		{"origin registered", "origins", ""},
		{"change refused by API", "", "/api/v1/origins/far"},
	} {
		var found int
		for _, line := range p.Logged(c.message) {
			path, _ := line["path"].(string)
			client, _ := line["client"].(string)
			if line["by"] == c.by && path == c.path && client != "" {
				found++
			}
		}
		if found != 1 {
			t.Errorf("%d lines %q by %s; want one:\n%s", found, c.message, c.by, p.Log)
		}
	}
}

func TestWriteLogHasParametersButNoSecrets(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-bootstrap-expect", "1", "-cluster", "127.0.0.1:0", "-gossip", "127.0.0.1:0"}})
	for _, c := range []struct{ method, path, body, key, want string }{
		{"PUT", "/api/v1/origins/x/weight", `{"weight": 7}`, "weight", "7"},
		{"PUT", "/api/v1/origins/x/drain", `{"deadline": "10m"}`, "deadline", "10m"},
		{"PUT", "/api/v1/placements/v/a/n", `{"origin": "o2"}`, "origin", "o2"},
		{"POST", "/api/v1/cluster/force-leave", `{"node": "peer9"}`, "node", "peer9"},
		{"POST", "/api/v1/raft/transfer-leader", `{"node": "peer8"}`, "node", "peer8"},
		{"POST", "/api/v1/cluster/join", `{"addrs": ["127.0.0.1:x"]}`, "addrs", "[127.0.0.1:x]"}, // fails without retries
		{"DELETE", "/api/v1/sessions/99?peer=peer7", "", "peer", "peer7"},
		{"POST", "/api/v1/keyring", `{"key": "hidden"}`, "path", "/api/v1/keyring"},
	} {
		before := len(p.Logged("changed by API"))
		p.Local().Call(t, c.method, c.path, c.body)
		waittest.Eventually(t, "a line about "+c.path, func() bool { return len(p.Logged("changed by API")) > before })
		if line := p.Logged("changed by API")[before]; fmt.Sprint(line[c.key]) != c.want {
			t.Errorf("%s %s %s: the log says %v; want %s %s", c.method, c.path, c.body, line, c.key, c.want)
		}
	}
	if strings.Contains(p.Log.String(), "hidden") {
		t.Error("the log contains a key")
	}
}

func TestSystemAPIServesSomeNetworksOnly(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-system-allow", "203.0.113.0/24", "-token", "t"}})
	for address, want := range map[string]int{agenttest.RemoteIP: 200, "198.51.100.1": 403} {
		for _, path := range []string{"/livez", "/metrics", "/api/v1/origins"} {
			if status, _ := p.From(address).With("Authorization", "Bearer t").Call(t, "GET", path, ""); status != want {
				t.Errorf("%s: GET %s = %d; want %d", address, path, status, want)
			}
		}
	}
	if status, _ := p.Local().Call(t, "GET", "/api/v1/origins", ""); status != http.StatusOK {
		t.Errorf("this host = %d; want it served always", status)
	}
	// X-Forwarded-For counts here too, because this host is in -trusted.
	if status, _ := p.Local().With("X-Forwarded-For", agenttest.RemoteIP).With("Authorization", "Bearer t").Call(t, "GET", "/livez", ""); status != http.StatusOK {
		t.Errorf("X-Forwarded-For of an address that is served = %d; want 200", status)
	}
	if status, _ := p.From(agenttest.RemoteIP).With("X-Forwarded-For", "203.0.113.9").Call(t, "GET", "/livez", ""); status != http.StatusOK {
		t.Errorf("an untrusted proxy whose own address is served = %d; want 200", status)
	}
}

func TestSRSAPIServesSomeNetworksOnly(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-system-allow", "203.0.113.0/24", "-token", "t"}})
	p.System = p.API
	for address, want := range map[string]int{agenttest.RemoteIP: 404, "198.51.100.1": 403} {
		if status, body := p.From(address).With("Authorization", "Bearer t").Call(t, "DELETE", "/api/v1/clients/1", ""); status != want {
			t.Errorf("%s: DELETE of a client = %d %s; want %d", address, status, body, want)
		}
		if status, _ := p.From(address).Call(t, "GET", "/api/v1/versions", ""); status != http.StatusOK {
			t.Errorf("%s: versions = %d; want them for all", address, status)
		}
	}
}

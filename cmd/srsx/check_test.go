package main

import (
	"net"
	"os"
	"strings"
	"testing"

	"srsx/cmd/srsx/command"
	"srsx/test/kit/agenttest"
)

// requireCheck runs -check. An empty want means that the configuration is valid.
func requireCheck(t *testing.T, file, want string) {
	t.Helper()
	code, _, errs := agenttest.Run("agent", "-check", "-config", agenttest.WriteFile(t, file))
	if (code == command.ExitOK) != (want == "") || !strings.Contains(errs, want) {
		t.Errorf("%q = %d %s; want %q", file, code, errs, want)
	}
}

func TestCheckFindsWhatTheStartRefuses(t *testing.T) {
	t.Chdir(t.TempDir())
	running, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer running.Close()
	for _, test := range [][2]string{
		{"rtmp: 1935\nhttp: 127.0.0.1:1935", ":2: -http and -rtmp both listen on TCP port 1935"},
		{"srt: 18000", ":1: -srt and -rtc both listen on UDP"},
		{"lb: raft\nrtmp: 12027", ":2: -rtmp and -gossip"},
		{"rtmp: 12027\nsrt: 12027\nhttp: 0\napi: 0", ""},
		{"rtmp: " + running.Addr().String(), ""},
		{"rtmp: 203.0.113.7:1935", ":1: -rtmp: 203.0.113.7 is not an address of this host"},
		{"lb: raft\nadvertise: 10.0.0.1:80", ":2: advertise:"},
		{"advertise: 10.0.0.1:80", ""},
		{"lb: raft\nsystem-api: off", ":2: system-api cannot be off"},
		{"lb: raft\nnode: " + strings.Repeat("a", 129), ":2: node:"},
		{"lb: raft\ncluster-name: " + strings.Repeat("a", 129), ":2: cluster-name:"},
		{"join: 10.0.0.256", ":1: join:"},
		{"limits: {origins: 1}\norigins: [{id: a, rtmp: 'h:1'}, {id: b, rtmp: 'h:2'}]", ":2: origins: 2 origins are configured, but the limit is 1"},
		{"origins:\n- id: a\n  rtmp: localhost:11935", ":3: origins[0]: rtmp names this peer's own listener"},
		{"data-dir: " + agenttest.WriteFile(t, "") + "/x", "not a directory"},
		{"data-dir: ''", ":1: -data-dir: is empty"},
		{"data-dir: new/data", ""},
	} {
		requireCheck(t, test[0], test[1])
	}
	if left, _ := os.ReadDir("."); len(left) > 0 {
		t.Errorf("-check left %v", left)
	}
}

func TestOTelValuesHaveNoCase(t *testing.T) {
	t.Parallel()
	for disabled, want := range map[string]int{"TRUE": command.ExitOK, "False": command.ExitFailed} {
		env := map[string]string{"OTEL_SDK_DISABLED": disabled, "OTEL_EXPORTER_OTLP_ENDPOINT": "no URL"}
		if code, _, errs := agenttest.RunEnv(env, "agent", "-check"); code != want {
			t.Errorf("OTEL_SDK_DISABLED=%s: %d %s; want %d", disabled, code, errs, want)
		}
	}
}

func TestPeersFileMustNameThisPeer(t *testing.T) {
	t.Chdir(t.TempDir())
	const self, other = "18615a1f-7369-4e6b-89d3-f646fcb02421", "18615a1f-7369-4e6b-89d3-f646fcb02420"
	entry := func(id, more string) string { return `{"id": "` + id + `", "address": "127.0.0.1:1"` + more + `}` }
	save(t, "node-id", asWindows(self+"\n"))
	for _, test := range [][2]string{
		{asWindows("[" + entry(strings.ToUpper(self)+" ", `, "name": "a"`) + "]\n"), ""},
		{entry(self, ""), ""},
		{"[" + entry(other, "") + "]", "does not name this peer: no entry has the id " + self},
		{"[\n" + entry("peer1", "") + "]", `peers.json:2: id "peer1" is not the content of a file node-id`},
		{"[" + entry(self, "") + ",\n" + entry(self, "") + "]", "peers.json:2: id"},
		{"[" + entry(self, "") + ",\n]", "peers.json:2: invalid character"},
		{`["127.0.0.1:1"]`, `peers.json:1: want [{"id"`},
		{entry(self, `, "non-voter": true`), "has no voter"},
		{entry(self, `, "non_voter": "no"`), "non_voter: want true or false"},
		{strings.Replace(entry(self, ""), ":1", "", 1), "not the host:port"},
	} {
		save(t, "peers.json", test[0])
		requireCheck(t, "lb: raft\ndata-dir: .", test[1])
	}
	save(t, "peers.json", "["+entry(other, "")+"]")
	code, _, errs := agenttest.Run(strings.Fields("agent -lb raft -data-dir . -cluster 127.0.0.1:0 -gossip 127.0.0.1:0 " +
		"-rtmp off -http off -api off -rtc off -srt off -system-api 127.0.0.1:0")...)
	if code != command.ExitFailed || !strings.Contains(errs, "does not name this peer") {
		t.Errorf("start = %d %s", code, errs)
	}
}

func TestPEMForms(t *testing.T) {
	t.Chdir(t.TempDir())
	agenttest.Run("tls", "ca", "create")
	agenttest.Run("tls", "cert", "create", "-node", "a")
	var blocks []string
	for _, name := range []string{"a.pem", "srsx-ca.pem", "a-key.pem"} {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		blocks = append(blocks, strings.TrimSpace(string(text)))
	}
	clean := strings.Join(blocks, "\n")
	for _, form := range []string{
		asWindows(clean), "\ufeff" + strings.Join(blocks, "\n\ufeff"), strings.Join(blocks, ""), strings.ReplaceAll(clean, "\n", " \n  "),
	} {
		save(t, "my all.pem", form)
		requireCheck(t, "cert: &f my all.pem\nlb: raft\nnode: a\ntls-ca: *f\ntls-cert: *f\ntls-key: *f", "")
	}
}

//go:build full

package e2e

import (
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"srsx/test/kit/peertest"
	"srsx/test/kit/redistest"
	"srsx/test/kit/waittest"
)

const (
	paidKey   = "3f9c1d7e5b2a8046"
	paidRules = `access: {play: [{match: ["paid/*"], keys: [` + paidKey + `]}, {allow: all}]}` + "\n"
)

func yamlFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "cluster.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// paidStatus returns the status that a viewer without a key gets.
func paidStatus(t *testing.T, p *peertest.Peer) int {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+p.HTTP+"/paid/show.flv", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	return response.StatusCode
}

func requirePaidIsGuarded(t *testing.T, when string, peers ...*peertest.Peer) {
	t.Helper()
	for _, p := range peers {
		if status := paidStatus(t, p); status != http.StatusForbidden {
			t.Errorf("%s, %s answers %d; want 403", when, p.Node, status)
		}
	}
}

func TestSharedConfigurationOutlivesAbsenceAndALostMajority(t *testing.T) {
	t.Parallel()
	f := startFleet(t, 3)
	f.peers[2].Signal(t, syscall.SIGSTOP)
	f.peers[0].AwaitReady(t)
	var out string
	waittest.Within(t, 60*time.Second, "the majority applies the rule", func() bool {
		var code int
		out, _, code = f.peers[0].CLI(t, "config", "apply", yamlFile(t, paidRules))
		return code == 0 // the frozen peer may have been the leader
	})
	if !strings.Contains(out, "not confirmed by peer3") {
		t.Errorf("apply does not name the frozen peer:\n%s", out)
	}
	f.peers[2].Signal(t, syscall.SIGCONT)
	waittest.Within(t, 60*time.Second, "peer3 catches up", func() bool { return f.peers[2].Metric(t, "srsx_config_version", "") == 1 })
	requirePaidIsGuarded(t, "after the absence", f.peers...)

	for _, p := range f.peers {
		p.Kill()
	}
	f.startAgain(t, 2)
	requirePaidIsGuarded(t, "without a majority", f.peers[2])
}

func TestSharedConfigurationOutlivesAFlushedRedis(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	f := startRedisFleet(t, server, 2)
	must(t, f.peers[0], "config", "apply", yamlFile(t, paidRules))
	f.stop(t)
	client := redis.NewClient(&redis.Options{Addr: server.Addr})
	t.Cleanup(func() { _ = client.Close() })
	if err := client.FlushAll(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	f.startAgain(t, 1)
	requirePaidIsGuarded(t, "after the flush", f.peers[1])
	fresh := f.Start(t, peertest.Options{Node: "fresh"})
	requirePaidIsGuarded(t, "with an empty disk", fresh)

	raft := peertest.Start(t, peertest.Options{Node: "raft", Flags: []string{"-bootstrap-expect", "1", "-raft-multiplier", "2"}})
	migration := startMigration(t, raft, server, "redis", "raft")
	waittest.Eventually(t, "the rule has migrated", func() bool { return raft.Metric(t, "srsx_config_version", "") == 1 })
	requirePaidIsGuarded(t, "after the migration", raft)
	must(t, raft, "config", "apply", yamlFile(t, paidRules+"vhosts: [a.example]"))
	waittest.Eventually(t, "a change has migrated back", func() bool { return fresh.Metric(t, "srsx_config_version", "") == 2 })
	endMigration(t, migration)

	server.Kill()
	f.peers[1].Kill()
	alone := f.Start(t, peertest.Options{Node: f.peers[1].Node, DataDir: f.peers[1].DataDir, NotReady: true})
	waittest.Eventually(t, "it listens", func() bool { return len(logLines(alone, `"msg":"ready"`)) > 0 })
	requirePaidIsGuarded(t, "started without Redis", alone)
}

// This is the ExecReload of the systemd unit.
func TestReloadBySignalReportsTheResult(t *testing.T) {
	t.Parallel()
	file := yamlFile(t, "")
	p := peertest.Start(t, peertest.Options{Flags: []string{"-config", file}})
	for _, step := range []struct {
		text, says string
		code       int
	}{{"acess: {}", `unknown key "acess"`, 1}, {paidRules, "configuration reloaded", 0}, {"a: [", "cluster.yaml:1", 1}} {
		if err := os.WriteFile(file, []byte(step.text), 0o600); err != nil {
			t.Fatal(err)
		}
		out, errs, code := peertest.CLI(t, nil, "reload", "-pid", strconv.Itoa(p.PID()), "-data-dir", p.DataDir)
		if code != step.code || !strings.Contains(out+errs, step.says) {
			t.Errorf("reload of %q = %d, %s%s; want %d, %s", step.text, code, out, errs, step.code, step.says)
		}
	}
	requirePaidIsGuarded(t, "after a failed reload", p)
}

package agent_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"srsx/cmd/srsx/command"
	"srsx/proxy/admin/client"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

const (
	paidKey  = "3f9c1d7e5b2a8046"
	paidRule = "access: {play: [{match: ['paid/*'], keys: [" + paidKey + "]}, {allow: all}]}\n"
	freeRule = "access: {play: [{allow: all}]}\n"
)

// applyShared applies a configuration, and returns the output with the warnings.
func applyShared(t *testing.T, p *agenttest.Peer, text string) string {
	t.Helper()
	code, out, errs := p.Run("config", "apply", agenttest.WriteFile(t, text))
	if code != command.ExitOK {
		t.Fatalf("config apply = %d, %s", code, errs)
	}
	return out + errs
}

func requireTexts(t *testing.T, what, got string, want ...string) {
	t.Helper()
	for _, text := range want {
		if !strings.Contains(got, text) {
			t.Errorf("%s lacks %q:\n%s", what, text, got)
		}
	}
}

// startWithoutOrigin starts a peer that answers 403 to a client that it refuses, and soon 503 to others.
func startWithoutOrigin(t *testing.T, config string, flags ...string) *agenttest.Peer {
	t.Helper()
	return agenttest.Start(t, agenttest.Options{Config: config, Flags: append([]string{"-place-timeout", "50ms"}, flags...)})
}

func guardsPaid(t *testing.T, p *agenttest.Peer) bool {
	t.Helper()
	return p.HTTPStatus(t, "/paid/show.flv") == http.StatusForbidden
}

func stopPeer(t *testing.T, p *agenttest.Peer) {
	t.Helper()
	p.Signals <- syscall.SIGINT
	p.Wait(t)
}

func readiness(t *testing.T, p *agenttest.Peer) int {
	t.Helper()
	status, _ := p.Local().Call(t, "GET", "/readyz", "")
	return status
}

func TestSharedVersionsAreAppliedAndRolledBack(t *testing.T) {
	t.Parallel()
	p := startWithoutOrigin(t, freeRule)
	file := agenttest.WriteFile(t, strings.Replace(paidRule, paidKey, "'@"+agenttest.WriteFile(t, paidKey)+"'", 1))
	_, diff, _ := p.Run("config", "diff", file)
	if guardsPaid(t, p) || !strings.Contains(diff, `+    - match: ["paid/*"]`) {
		t.Errorf("diff has changed the rules, or prints\n%s", diff)
	}
	applied := applyShared(t, p, paidRule)
	requireTexts(t, "apply", applied, diff, "version 1 is in force at 1 peer", "access replaces the whole section")
	if !guardsPaid(t, p) || p.HTTPStatus(t, "/paid/show.flv?key="+paidKey) == http.StatusForbidden {
		t.Error("the rule is not in force")
	}
	requireTexts(t, "the same again", p.MustRun(t, "config", "apply", file), "no difference: version 1")
	shown := p.MustRun(t, "config", "show")
	requireTexts(t, "show", shown, "version 1", "# shared; replaces ", "srsx.yaml:1", `place-timeout: "50ms"`, "# -place-timeout", "# default")
	p.ReloadWith(t, freeRule, "configuration reloaded")
	if !guardsPaid(t, p) {
		t.Error("a reload has replaced the shared rule")
	}

	applyShared(t, p, "vhosts: [a.example]")
	if guardsPaid(t, p) {
		t.Error("the peer's own rule does not hold again")
	}
	_, rolledBack, _ := p.Run("config", "rollback")
	history := p.MustRun(t, "config", "history")
	requireTexts(t, "history", history, "rollback to version 1", "this host", "vhosts")
	if !guardsPaid(t, p) || p.Metric(t, "srsx_config_version") != 3 {
		t.Errorf("the rule is not back in version 3:\n%s", rolledBack)
	}
	if all := applied + shown + rolledBack + history + p.MustRun(t, "config", "show", "1") + p.Log.String(); strings.Contains(all, paidKey) {
		t.Errorf("the key is shown:\n%s", all)
	}
	p.Run("config", "rollback", "0")
	if guardsPaid(t, p) {
		t.Error("the rule holds after a rollback to none")
	}
}

func TestConfigAPIRefuses(t *testing.T) {
	t.Parallel()
	p := startWithoutOrigin(t, "")
	applyShared(t, p, paidRule)
	api := client.New(p.System, "", nil)
	for _, test := range []struct {
		request client.ConfigRequest
		status  int
		says    string
	}{
		{client.ConfigRequest{Text: freeRule}, 400, "base is missing"},
		{client.ConfigRequest{Text: freeRule, Base: new(0)}, 409, "the current one is 1"},
		{client.ConfigRequest{Text: "# cut off", Base: new(1)}, 400, "no section"},
		{client.ConfigRequest{Text: "access: {play: [{keys: ['@" + agenttest.WriteFile(t, "k") + "']}]}", Base: new(1)}, 400, "reads no @FILE"},
		{client.ConfigRequest{Text: "origins: [{id: a, rtmp: ['203.0.113.7:1935']}]", Base: new(1)}, 400, "-origin-allow (at peer1)"},
		{client.ConfigRequest{Text: fmt.Sprintf("origins: [{id: a, rtmp: [%q]}]", p.RTMP), Base: new(1)}, 400, "own listener"},
		{client.ConfigRequest{To: new(7), Base: new(1)}, 404, "version 7"},
		{client.ConfigRequest{Text: strings.Repeat("#", 2<<20), Base: new(1)}, 413, "1024 KB"},
	} {
		_, err := api.ApplyConfig(t.Context(), test.request)
		if refusal, ok := errors.AsType[*client.CallError](err); !ok || refusal.Status != test.status || !strings.Contains(refusal.Text, test.says) {
			t.Errorf("%.80q: %v; want %d, %s", test.request.Text, err, test.status, test.says)
		}
	}
	if !guardsPaid(t, p) {
		t.Error("a refused change has removed the rule")
	}
}

func TestHistoryKeepsTheLastVersions(t *testing.T) {
	t.Parallel()
	api := client.New(startWithoutOrigin(t, "").System, "", nil)
	for n := range 25 {
		if _, err := api.ApplyConfig(t.Context(), client.ConfigRequest{Text: fmt.Sprint("limits: {sessions: ", n+1, "}"), Base: &n}); err != nil {
			t.Fatal(err)
		}
	}
	history, err := api.ConfigHistory(t.Context())
	if err != nil || len(history) != 21 || history[0].Version != 25 || history[20].Version != 5 {
		t.Errorf("history = %+v, %v; want versions 25 to 5", history, err)
	}
}

func TestEverySharedSectionTakesEffect(t *testing.T) {
	t.Parallel()
	var calls atomic.Int32
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		calls.Add(1)
		_, _ = w.Write([]byte("0"))
	}))
	defer hook.Close()
	small := origintest.Start(t, origintest.Config{})
	big := origintest.Start(t, origintest.Config{})
	p := agenttest.Start(t, agenttest.Options{Config: "origins:\n" + staticOrigin(small, "own", "")})
	registered := p.StartOrigin(t, origintest.Config{})
	applyShared(t, p, "vhosts: [media.example]\nrules: [{match: '*/live/*', pool: big}]\nlimits: {placements: 1, sessions: 2}\n"+
		"hooks: {on_publish: "+hook.URL+"}\norigins:\n"+staticOrigin(big, "big", ", labels: [big]")+"  - {id: "+registered.Server()+", weight: 7}")

	p.Publish(t, "cam")
	if got := p.Placements(t)["media.example/live/cam"].Origin; got != "big" || calls.Load() != 1 || p.State(t, "own") != "" {
		t.Errorf("placed on %q after %d calls of the hook, origins %v", got, calls.Load(), p.Origins(t))
	}
	if _, err := p.TryPublish(t, "second"); err == nil {
		t.Error("a second placement exceeds the limit")
	}
	p.Play(t, "cam")
	if status := p.HTTPStatus(t, "/live/cam.flv?vhost=media.example"); status != http.StatusTooManyRequests {
		t.Errorf("a third session gets %d; want 429", status)
	}
	waittest.Eventually(t, "the registered origin has its weight", func() bool { return p.Origins(t)[registered.Server()].Weight == 7 })

	applyShared(t, p, "limits: {connections: 1}")
	if conn, err := p.Connect(t, ""); err == nil {
		t.Errorf("a connection exceeds the limit: %v", conn)
	}
	p.Watch(t) // keeps a connection to the system API
	applyShared(t, p, "limits: {}")
}

// A name may get another address after it was checked, and a peer may have been away then.
func TestSharedHookIsLimitedWhenItIsCalled(t *testing.T) {
	t.Parallel()
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }))
	defer hook.Close()
	p := agenttest.Start(t, agenttest.Options{Config: "log-level: info"})
	applyShared(t, p, "hooks: {on_play: "+hook.URL+"}")
	if !guardsPaid(t, p) {
		t.Fatal("the hook was not asked")
	}
	p.ReloadWith(t, "hook-allow: 10.0.0.0/8", "configuration reloaded")
	if status := p.HTTPStatus(t, "/paid/show.flv"); status != http.StatusServiceUnavailable || !strings.Contains(p.Log.String(), "not in -hook-allow") {
		t.Errorf("status %d; want 503, and the reason in the log", status)
	}
}

func TestSinglePeerKeepsItsSharedConfiguration(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	backup := filepath.Join(t.TempDir(), "backup")
	p := startWithoutOrigin(t, "", "-data-dir", dir)
	applyShared(t, p, paidRule)
	p.MustRun(t, "snapshot", "save", backup)
	stopPeer(t, p)

	p = startWithoutOrigin(t, "", "-data-dir", dir)
	if !guardsPaid(t, p) {
		t.Error("a restart has lost the rule")
	}
	applyShared(t, p, freeRule)
	requireSaid(t, p, "snapshot restore "+backup, "closes paid/*")
	requireTexts(t, "history", p.MustRun(t, "config", "history"), "version 1 of a backup")
	if !guardsPaid(t, p) {
		t.Error("the restore has not brought the rule back")
	}
	stopPeer(t, p)

	path := filepath.Join(dir, "shared-state")
	if err := os.WriteFile(path, []byte("damaged beyond any repair"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, check := range []string{"-check=true", "-check=false"} {
		code, _, errs := agenttest.Run("agent", check, "-data-dir", dir,
			"-rtmp", "off", "-http", "off", "-api", "off", "-rtc", "off", "-srt", "off", "-system-api", "off")
		agenttest.RequireOneLine(t, "a damaged file", code, command.ExitFailed, errs, path, "corrupt")
	}
}

func TestRequireConfigRefusesClientsUntilThereIsOne(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-require-config"}})
	p.StartOrigin(t, origintest.Config{})
	code, doctor, _ := p.Run("doctor")
	requireTexts(t, "doctor", doctor, "refuses all clients: -require-config")
	if _, err := p.TryPublish(t, "cam"); err == nil || code == command.ExitOK || readiness(t, p) == http.StatusOK || p.Metric(t, "srsx_config_missing") != 1 {
		t.Errorf("without a configuration: publish %v, doctor %d, /readyz %d", err, code, readiness(t, p))
	}
	applyShared(t, p, paidRule)
	p.Publish(t, "cam")
	code, _, errs := p.Run("config", "rollback", "0")
	agenttest.RequireOneLine(t, "rollback to none", code, command.ExitFailed, errs, "-require-config")
	if readiness(t, p) != http.StatusOK {
		t.Error("not ready with a configuration")
	}
}

func TestFailedReloadStaysVisible(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Config: paidRule})
	p.WriteConfig(t, "acess: {}")
	code, _, errs := p.Run("reload")
	agenttest.RequireOneLine(t, "reload", code, command.ExitFailed, errs, "srsx.yaml:1", "acess")
	applyShared(t, p, "vhosts: []")
	_, doctor, _ := p.Run("doctor")
	if !strings.Contains(doctor, "acess") || p.Metric(t, "srsx_config_reload_failed") != 1 || !guardsPaid(t, p) {
		t.Errorf("after a failed reload, the rule or the metric is gone, or doctor says\n%s", doctor)
	}
	p.WriteConfig(t, freeRule)
	requireSaid(t, p, "reload", "opens paid/*")
	_, doctor, _ = p.Run("doctor")
	if strings.Contains(doctor, "acess") || p.Metric(t, "srsx_config_reload_failed") != 0 {
		t.Errorf("after a good reload, the metric stays, or doctor says\n%s", doctor)
	}
}

// startMember starts a member of a Raft cluster and returns its gossip address.
func startMember(t *testing.T, name, config string, flags ...string) (p *agenttest.Peer, gossip string) {
	t.Helper()
	gossip = "127.0.0.1:" + peertest.FreePort(t)
	flags = append([]string{"-node", name, "-cluster", "127.0.0.1:0", "-gossip", gossip, "-raft-multiplier", "3"}, flags...)
	p = startWithoutOrigin(t, config, flags...)
	waittest.Eventually(t, name+" is ready", func() bool { return readiness(t, p) == http.StatusOK })
	return p, gossip
}

func differing(ctx context.Context, p *agenttest.Peer) (names []string) {
	peers, _ := client.New(p.System, "", nil).ConfigPeers(ctx)
	for _, peer := range peers {
		for _, section := range peer.Differs {
			names = append(names, peer.Name+" "+section)
		}
	}
	return names
}

func TestDriftIsNamedUntilTheSectionIsShared(t *testing.T) {
	t.Parallel()
	a, seed := startMember(t, "a", paidRule, "-bootstrap-expect", "1")
	startMember(t, "b", paidRule, "-join", seed, "-non-voter")
	c, _ := startMember(t, "c", freeRule, "-join", seed, "-non-voter", "-hook-allow", "10.0.0.0/8")
	waittest.Eventually(t, "c differs", func() bool { return slices.Equal(differing(t.Context(), a), []string{"c access"}) })
	awaitPrinted(t, a, "doctor -format wide", "access differs between peers: one at a, b; another at c")
	waittest.Eventually(t, "the metric names c", func() bool {
		return a.Metric(t, "srsx_config_drift", `member="c"`) == 1 && a.Metric(t, "srsx_config_drift", `member="b"`) == 0
	})

	code, _, errs := a.Run("config", "apply", agenttest.WriteFile(t, "\nhooks: {on_stop: '"+"http://"+a.HTTP+"'}"))
	agenttest.RequireOneLine(t, "a hook that one peer does not allow", code, command.ExitFailed, errs, "srsx.yaml:2: hooks: on_stop[0]", "(at c)")

	applied := applyShared(t, a, paidRule)
	if strings.Contains(applied, "not confirmed by") { // the command waits for two seconds
		waittest.Eventually(t, "c has the rule", func() bool { return guardsPaid(t, c) && len(differing(t.Context(), a)) == 0 })
		return
	}

	requireTexts(t, "apply", applied, "in force at 3 peers")
	if !guardsPaid(t, c) || len(differing(t.Context(), a)) > 0 {
		t.Errorf("after apply, c is open or these differ: %v", differing(t.Context(), a))
	}
}

func TestSinglePeerGivesItsConfigurationOnlyToAClusterWithoutOne(t *testing.T) {
	t.Parallel()
	formerSingle := func(text string) (dir string) {
		dir = t.TempDir()
		p := startWithoutOrigin(t, "", "-data-dir", dir)
		applyShared(t, p, text)
		stopPeer(t, p)
		return dir
	}
	older := formerSingle(paidRule)
	newer := formerSingle(freeRule)
	a, seed := startMember(t, "a", "", "-bootstrap-expect", "1", "-data-dir", older)
	fresh, _ := startMember(t, "fresh", "", "-join", seed, "-non-voter")
	waittest.Eventually(t, "the cluster has the founder's rule", func() bool { return guardsPaid(t, fresh) })
	b, _ := startMember(t, "b", "", "-join", seed, "-non-voter", "-data-dir", newer)
	if !guardsPaid(t, a) || !guardsPaid(t, b) {
		t.Error("a peer that joined has replaced the cluster's configuration")
	}
}

// A client that waits for a new peer to join must be checked by the cluster's rules, and not by none.
func TestClientOfAJoiningPeerGetsTheSharedRules(t *testing.T) {
	t.Parallel()
	a, seed := startMember(t, "a", "", "-bootstrap-expect", "1")
	a.StartOrigin(t, origintest.Config{})
	applyShared(t, a, "access: {publish: [{keys: [k]}]}")
	b := agenttest.Start(t, agenttest.Options{Flags: []string{
		"-node", "b", "-lb", "raft", "-non-voter", "-cluster", "127.0.0.1:0", "-gossip", "127.0.0.1:0", "-place-timeout", "30s",
	}})
	refused := make(chan error)
	go func() {
		_, err := b.TryPublish(t, "cam")
		refused <- err
	}()
	waittest.Eventually(t, "the client is there", func() bool { return b.Metric(t, "srsx_connections", `"rtmp"`) == 1 })
	b.MustRun(t, "join", seed)
	if err := <-refused; err == nil || len(a.Placements(t)) > 0 {
		t.Errorf("a publisher without the key got %v; want it refused", err)
	}
}

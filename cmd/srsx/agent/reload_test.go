package agent_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"srsx/cmd/srsx/command"
	"srsx/proxy"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

func staticOrigin(o *origintest.Origin, id, more string) string {
	return fmt.Sprintf("  - {id: %s, rtmp: [%q], http: [%q]%s}\n", id, o.RTMP(), o.HTTP(), more)
}

func TestReloadAppliesWhatCanChange(t *testing.T) {
	t.Parallel()
	one := origintest.Start(t, origintest.Config{})
	two := origintest.Start(t, origintest.Config{})
	p := agenttest.Start(t, agenttest.Options{Config: "origins:\n" + staticOrigin(one, "one", "")})
	encoder := p.Publish(t, "cam")
	if got := p.Origins(t)["one"]; !got.Static || got.State != "up" || got.IP != "127.0.0.1" {
		t.Fatalf("static origin = %+v", got)
	}

	const done = "configuration reloaded"
	output := p.ReloadWith(t, "origins:\n"+staticOrigin(one, "one", ", weight: 7")+staticOrigin(two, "two", ", labels: [big]")+
		"rules:\n  - {match: \"*/live/big*\", pool: big}\nlog-level: debug\n", done)
	if output["static_origins"] != 2.0 || output["rules"] != 1.0 {
		t.Errorf("reload says %v; want two static origins and one rule", output)
	}
	if o := p.Origins(t); o["one"].Weight != 7 || o["two"].State != "up" {
		t.Errorf("origins after the reload = %+v", o)
	}
	p.Publish(t, "big1")
	if got := p.OriginOf(t, "live/big1"); got != "two" {
		t.Errorf("a stream of the new rule is on %s; want two", got)
	}
	select {
	case <-encoder.Done:
		t.Error("a reload ended a session")
	default:
	}

	p.ReloadWith(t, "origins:\n"+staticOrigin(two, "two", ""), done)
	<-encoder.Done // its origin is gone
	waittest.Eventually(t, "the line of its end", func() bool {
		return slices.ContainsFunc(p.Logged("session ended"), func(l map[string]any) bool { return l["reason"] == proxy.ErrRemoved.Error() })
	})
	if got := p.State(t, "one"); got != "" {
		t.Errorf("origin that left the file is %s", got)
	}
}

func TestReloadLeavesUnchangedOriginsAlone(t *testing.T) {
	t.Parallel()
	one := origintest.Start(t, origintest.Config{})
	gone := origintest.Start(t, origintest.Config{})
	config := "origins:\n" + staticOrigin(one, "one", "") + staticOrigin(gone, "gone", "")
	p := agenttest.Start(t, agenttest.Options{Config: config})
	p.MustRun(t, "origin", "drain", "one")
	p.MustRun(t, "origin", "weight", "one", "9")
	p.MustRun(t, "origin", "remove", "gone")
	p.ReloadWith(t, config+"log-level: debug\n", "configuration reloaded")
	if got := p.Origins(t)["one"]; got.State != "draining" || got.Weight != 9 {
		t.Errorf("origin = %+v; want it draining with weight 9", got)
	}
	if got := p.State(t, "gone"); got != "" {
		t.Errorf("a removed origin is %s after a reload", got)
	}
}

func TestReloadLogsSettingsThatNeedARestart(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Defaults: true, Config: "node: a\n"})
	output := p.ReloadWith(t, "node: b\nplace-timeout: 1s\nslow-start: 1s\nlog-level: warn\ntoken: new\nvhosts: [a.example]\nlimits: {sessions: 5}\n"+
		"origins:\n  - {id: later, address: 10.0.0.9}\ntrusted: [10.0.0.0/8]\n", "changed settings wait for a restart")
	var names []string
	list, _ := output["settings"].([]any)
	for _, name := range list {
		names = append(names, fmt.Sprint(name))
	}
	// The flags of the peer win over slow-start and node.
	want := []string{"place-timeout", "trusted"}
	if !slices.Equal(names, want) {
		t.Errorf("waits for a restart: %v; want %v", names, want)
	}
}

func TestInvalidReloadChangesNothing(t *testing.T) {
	t.Parallel()
	one := origintest.Start(t, origintest.Config{})
	p := agenttest.Start(t, agenttest.Options{Config: "origins:\n" + staticOrigin(one, "one", "")})
	for _, config := range []string{
		"origins: []\norigin-ttl: x\n",
		"origins: []\nrules: [{match: x, pool: y}]\n",
		"origins:\n  - {id: two, rtmp: [1935]}\n",
		"origins: [\n",
	} {
		p.ReloadWith(t, config, "configuration not reloaded")
		if got := p.State(t, "one"); got != "up" {
			t.Errorf("after a reload of %q the origin is %q; want it untouched", config, got)
		}
	}
}

func TestStaticOriginCannotBeOwnListener(t *testing.T) {
	t.Parallel()
	port := peertest.FreePort(t)
	addr := "127.0.0.1:" + port
	for _, endpoint := range []string{addr, "localhost:" + port, "[::ffff:127.0.0.1]:" + port, "peer9:" + port} {
		code, _, errs := agenttest.Run("agent", "-rtmp", addr, "-http", "off", "-api", "off", "-rtc", "off", "-srt", "off", "-system-api", "off", "-node", "peer9",
			"-data-dir", t.TempDir(), "-config", agenttest.WriteFile(t, fmt.Sprintf("origins: [{id: loop, rtmp: [%q]}]\n", endpoint)))
		agenttest.RequireOneLine(t, endpoint, code, command.ExitFailed, errs, `origin "loop"`, "own listener")
	}
	p := agenttest.Start(t, agenttest.Options{Config: "origins: []\n"})
	output := p.ReloadWith(t, fmt.Sprintf("origins: [{id: loop, rtmp: [%q]}]\n", p.RTMP), "configuration not reloaded whole")
	if text, _ := output["err"].(string); !strings.Contains(text, "own listener") || p.State(t, "loop") != "" {
		t.Errorf("reload of a loop = %v; want it refused", output)
	}
}

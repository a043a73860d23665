package agent_test

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"srsx/cmd/srsx/command"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/waittest"
)

func TestCtrlCEndsDevWithoutGrace(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{
		Flags: []string{"-dev"},
		Env:   map[string]string{"PROXY_GRACE_QUIT_TIMEOUT": "1h", "PROXY_FORCE_QUIT_TIMEOUT": "2h"},
	})
	p.Publish(t, "mine")
	p.Play(t, "demo")
	p.Signals <- syscall.SIGINT
	if code := p.Wait(t); code != command.ExitOK {
		t.Errorf("exit code = %d; want %d", code, command.ExitOK)
	}
}

func TestCtrlCNamesTheClientsAndTheWayOut(t *testing.T) {
	t.Parallel()
	p, _ := withEncoder(t, agenttest.Options{})
	p.StopWith(t, syscall.SIGINT)
	waittest.Eventually(t, "the hint", func() bool { return strings.Contains(p.Log.String(), "press Ctrl-C again") })
	clients := p.Logged("still connected")
	if len(clients) != 1 || clients[0]["direction"] != "publish" || !strings.HasPrefix(fmt.Sprint(clients[0]["client"]), "127.0.0.1:") {
		t.Errorf("still connected: %v; want the encoder", clients)
	}
	requireRunning(t, p)
	p.Signals <- syscall.SIGINT
	p.Wait(t)
}

func TestDevBannerFitsTheListeners(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-dev", "-rtmp", "off"}})
	banner := p.Stdout.String()
	for _, want := range []string{"player    http://" + p.HTTP, "console   http://" + p.System, "origin list -addr http://" + p.System} {
		if !strings.Contains(banner, want) {
			t.Errorf("the banner lacks %q:%s", want, banner)
		}
	}
	if strings.Contains(banner, "rtmp://") {
		t.Errorf("the banner names a listener that is off:%s", banner)
	}
}

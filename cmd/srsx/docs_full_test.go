//go:build full

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/waittest"
)

// The registered process is a sleep.
func TestRegisterScriptRegistersAnyProcess(t *testing.T) {
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-register-token", "t0"}})
	o := origintest.Start(t, origintest.Config{})
	_, rtmp, _ := strings.Cut(o.RTMP(), ":")
	_, web, _ := strings.Cut(o.HTTP(), ":")
	// The process name must be unique on this host.
	name := fmt.Sprintf("srsx%d", os.Getpid())
	dir := t.TempDir()
	sleep, err := exec.LookPath("sleep")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(sleep, filepath.Join(dir, name)); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	origin := func() *exec.Cmd {
		t.Helper()
		c := exec.CommandContext(ctx, filepath.Join(dir, name), "600")
		if err := c.Start(); err != nil {
			t.Fatal(err)
		}
		return c
	}
	first := origin()
	var output proxytest.Log
	script := exec.CommandContext(ctx, "sh", filepath.Join(docs, "register-origin.sh"))
	script.Env = append(os.Environ(), "PEER=http://"+p.System, "TOKEN=t0", "ID=any", "PROCESS="+name, "IP=127.0.0.1",
		"RTMP="+rtmp, "HTTP="+web, "INTERVAL=0.1")
	script.Stdout = &output
	script.Stderr = &output
	if err := script.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		cancel()
		_ = script.Wait()
	}()
	waittest.Eventually(t, "the origin is up", func() bool { return p.State(t, "any") == "up" })
	before := p.Origins(t)["any"]
	if before.Endpoints["rtmp"][0] != o.RTMP() || before.Endpoints["http"][0] != o.HTTP() {
		t.Errorf("origin = %+v; want it at %s and %s", before, o.RTMP(), o.HTTP())
	}
	p.Publish(t, "one")
	_ = first.Process.Kill()
	_ = first.Wait()
	second := origin()
	waittest.Eventually(t, "another run", func() bool { return p.Origins(t)["any"].Service != before.Service })
	_ = second.Process.Kill()
	_ = second.Wait()
	if output.String() != "" {
		t.Errorf("the script printed %s", &output)
	}
}

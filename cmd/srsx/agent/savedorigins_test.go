package agent_test

import (
	"syscall"
	"testing"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
)

// Each run has other ports, so only the first one gets heartbeats.
func TestSinglePeerRemembersItsOrigins(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-data-dir", dir}})
	p.StartOrigin(t, origintest.Config{Server: "stays"})
	gone := p.StartOrigin(t, origintest.Config{Server: "gone"})

	p.StopWith(t, syscall.SIGTERM)
	p.Wait(t)
	gone.Kill()

	p = agenttest.Start(t, agenttest.Options{Flags: []string{"-data-dir", dir}})
	if known := p.Origins(t); len(known) != 1 {
		t.Errorf("after a restart: %v; want the origin that still runs", known)
	}
	p.Publish(t, "cam").Stop()

	p.StopWith(t, syscall.SIGTERM)
	p.Wait(t)

	p = agenttest.Start(t, agenttest.Options{Flags: []string{"-data-dir", dir, "-register-token", "a-new-register-token"}})
	if known := p.Origins(t); len(known) != 0 {
		t.Errorf("%v has got past a new register token", known)
	}
}

package agent_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/waittest"
)

func TestClusterMemberWarnsWhenStartedAlone(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "cluster-id"), []byte("8f7c6b9e-54f4-4a1c-9d3e-0a1b2c3d4e5f\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-data-dir", dir}})
	waittest.Eventually(t, "the warning", func() bool { return strings.Contains(p.Log.String(), "start it with -lb raft") })
}

func TestBoundClusterAddressIsAdvertised(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-bootstrap-expect", "1", "-cluster", "127.0.0.2:0", "-gossip", "127.0.0.2:0"}})
	if out := p.MustRun(t, "members"); !strings.Contains(out, "127.0.0.2:") {
		t.Errorf("members prints %s; want the address of -cluster", out)
	}
}

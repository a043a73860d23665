package peer

import (
	"strings"
	"testing"

	"srsx/cluster/transport/port"
	"srsx/test/kit/waittest"
)

func TestOldPeerIsKeptOutUntilItsUpgrade(t *testing.T) {
	t.Parallel()
	a := start(t, "a", func(c *Config) { c.Expect = 1 })
	waittest.Eventually(t, "a is a cluster", a.votes("a"))

	path := t.TempDir()
	runs := func(version string) func(*Config) {
		return func(c *Config) {
			seededBy(a)(c)
			c.Version = version
			c.Dir = dataDir(t, path)
		}
	}

	old := start(t, "b", runs("v0.6.0"))
	waittest.Eventually(t, "a says why", a.logged("peer b (v0.6.0)", "upgrade them to 0.7.0 first"))

	_, err := old.port.Dial(t.Context(), port.KindRaft, port.Target{Addr: a.port.Addr().String()})
	if err == nil || !strings.Contains(err.Error(), "upgrade them to 0.7.0 first") {
		t.Errorf("the old peer dials: %v; want a refusal with the remedy", err)
	}
	if a.isServer(old.id) || a.isAlive(old.id) {
		t.Error("the old peer is a member")
	}
	place(t, a, "s")

	old.kill(t)
	b := start(t, "b", runs("v0.7.0"))
	waittest.Eventually(t, "b has the log", func() bool { return b.hasStream("s") })
}

func TestNewPeerStaysOutOfAnOldCluster(t *testing.T) {
	t.Parallel()
	old := start(t, "old", func(c *Config) {
		c.Expect = 1
		c.Version = "v0.6.0"
	})
	waittest.Eventually(t, "old is a cluster", old.hasAdoptedClusterID)

	b := start(t, "b", func(c *Config) {
		seededBy(old)(c)
		c.Expect = 1
	})
	waittest.Eventually(t, "b says why", b.logged("not in a cluster yet", "peer old (v0.6.0)", "stop all such peers"))

	if b.founder.mayHaveLog() || len(b.founder.foundingView().Peers) == 0 {
		t.Errorf("b has the servers %v; want it to neither join nor found", b.Servers())
	}
	place(t, old, "s")
}

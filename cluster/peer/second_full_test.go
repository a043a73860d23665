//go:build full

package peer

import (
	"fmt"
	"strings"
	"testing"

	"srsx/test/kit/waittest"
)

func TestFounderThatLearnsOfAnOlderClusterStaysClosed(t *testing.T) {
	t.Parallel()

	first := start(t, "a", func(c *Config) { fixedPorts(t)(c); c.Expect = 1 })
	member := start(t, "b", seededBy(first))
	waittest.Within(t, slowTimeout, "b knows the cluster of a", func() bool {
		m, _ := member.gossip.Member(first.id)
		return m.Cluster != "" && member.ready()
	})

	if seeds := first.MissingSeeds(); len(seeds) != 1 || seeds[0] != member.gossip.Addr().String() || member.MissingSeeds() != nil {
		t.Errorf("missing seeds = %q and %q; want the address of b, and none", seeds, member.MissingSeeds())
	}

	member.kill(t)
	first.kill(t)
	second := start(t, "a", func(c *Config) { at(first, c); c.Expect = 1 })
	waittest.Within(t, slowTimeout, "the new a has founded a cluster", second.ready)

	member = start(t, "b", func(c *Config) { c.Dir = dataDir(t, member.dir.Path(".")) })
	waittest.Within(t, slowTimeout, "it hears of the older one", second.logged("clients are refused", "older cluster of b"))
	if err := member.CheckFounding(); err != nil {
		t.Errorf("the older cluster refuses clients: %v", err)
	}

	member.kill(t)
	second.kill(t)
	second = start(t, "a", func(c *Config) { c.Dir = dataDir(t, second.dir.Path(".")) })
	if err := second.Decisive(); !strings.Contains(fmt.Sprint(err), "second cluster") {
		t.Errorf("after a restart, Decisive = %v; want the second cluster as its reason", err)
	}
}

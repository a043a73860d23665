//go:build full

package peer

import (
	"testing"

	"srsx/test/kit/waittest"
)

// An old release holds the version back. After all members upgrade, it can no longer join.
func TestCommandVersionIsNegotiated(t *testing.T) {
	t.Parallel()
	reads := func(version uint16, next func(*Config)) func(*Config) {
		return func(c *Config) {
			c.maxVersion = version
			next(c)
		}
	}
	path := t.TempDir()
	a := start(t, "a", reads(1, func(c *Config) {
		c.Expect = 1
		c.Dir = dataDir(t, path)
	}))
	waittest.Eventually(t, "a is a cluster", a.votes("a"))
	b := start(t, "b", reads(2, seededBy(a)))
	waittest.Eventually(t, "b is a member", func() bool { return a.isServer(b.id) && b.isServer(b.id) })
	if inUse := b.versions.batchVersion(); inUse != 1 {
		t.Errorf("version %d in use; want 1, which is all that a reads", inUse)
	}
	a.shutDown(t)
	a = start(t, "a", reads(2, func(c *Config) {
		seededBy(b)(c)
		c.Dir = dataDir(t, path)
	}))
	for _, p := range []*testPeer{a, b} {
		waittest.Eventually(t, p.config.Name+" writes what both read since a was upgraded", func() bool { return p.versions.batchVersion() == 2 })
	}
	old := start(t, "old", reads(1, seededBy(a)))
	waittest.Eventually(t, "the old one says that it needs a newer release", old.logged("ERROR", "commands up to version 1", "the cluster uses 2"))
	leads, _ := leader(t, a, b)
	waittest.Eventually(t, "the leader says so, too", leads.logged("peer is left as it is", "old understands commands up to version 1"))
	if a.isServer(old.id) || old.inCluster() {
		t.Error("the old one was let in")
	}
	place(t, b, "s")
}

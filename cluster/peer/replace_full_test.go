//go:build full

package peer

import (
	"fmt"
	"strings"
	"testing"

	"srsx/test/kit/waittest"
)

// Two empty peers have met the last member before it is lost too.
func TestEmptyPeersFoundANewCluster(t *testing.T) {
	t.Parallel()
	old := start(t, "a", func(c *Config) { c.Expect = 1 })
	waittest.Eventually(t, "it has joined", old.ready)
	_ = old.Node.Close() // it admits no peer, as without a majority
	b := start(t, "b", func(c *Config) { seededBy(old)(c); c.Expect = 3 })
	third := func(c *Config) { seededBy(b)(c); c.Expect = 3 }
	c := start(t, "c", third)
	for _, p := range []*testPeer{b, c} {
		waittest.Eventually(t, "it waits for the old cluster", func() bool { return strings.Contains(fmt.Sprint(p.Ready()), "waiting to be let into") })
	}
	old.kill(t)
	a := start(t, "a", third)
	for _, p := range []*testPeer{a, b, c} {
		waittest.Within(t, slowTimeout, "it is in a new cluster", func() bool { return p.ready() && p.votes("a", "b", "c")() })
	}
}

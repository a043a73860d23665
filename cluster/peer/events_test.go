//go:build full

package peer

import (
	"errors"
	"net"
	"strings"
	"testing"

	"srsx/test/kit/waittest"
)

func TestOutageIsLoggedOnceWithItsEnd(t *testing.T) {
	t.Parallel()
	p, others := leader(t, startCluster(t, fixedPorts(t))...)
	waittest.Eventually(t, "it has joined", p.logged("joined the cluster as a voter"))
	for _, addr := range []string{p.port.Addr().String(), p.gossip.Addr().String()} {
		check, err := net.Dial("tcp", addr) // a load balancer's health check
		if err != nil {
			t.Fatal(err)
		}
		_ = check.Close()
	}
	first := others[0].config.Name
	second := others[1].config.Name
	others[0].kill(t)
	waittest.Within(t, slowTimeout, "the failure", p.logged("WARN", first+" failed; 2 of 3 voters left"))
	others[1].kill(t)
	waittest.Within(t, slowTimeout, "the outage", p.logged("ERROR", "majority lost: new streams are refused"))
	waittest.Within(t, slowTimeout, "the second failure", p.logged("WARN", second+" failed; 1 of 3 voters left"))
	why, ok := errors.AsType[*conditionError](p.Decisive())
	if !ok || !strings.Contains(why.Error(), "no majority: 1 of 3") || !strings.Contains(why.Remedy(), first+", "+second) {
		t.Errorf("Decisive = %v; want the count and the peers to start", why)
	}
	start(t, first, func(c *Config) { at(others[0], c); seededBy(p)(c); c.Dir = dataDir(t, others[0].dir.Path(".")) })
	waittest.Eventually(t, "the return", p.logged(first+" is back; 2 of 3"))
	waittest.Eventually(t, "the end", p.logged("majority restored"))
	for text, want := range map[string]int{" failed; ": 2, "majority lost": 1, "raft": 0, "memberlist": 0, "peer refused": 0, "not accepted": 0, p.id: 0, others[0].id: 0} {
		if lines := p.log.Lines(text); len(lines) != want {
			t.Errorf("lines with %q = %q; want %d", text, lines, want)
		}
	}
}

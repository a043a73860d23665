package peer

import (
	"net"
	"strings"
	"testing"
	"time"

	"srsx/cluster/transport/keyring"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/waittest"
)

func TestJoinThatFailsFoundsNothing(t *testing.T) {
	closed, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_ = closed.Close()
	p := start(t, "a", func(c *Config) {
		c.Expect = 1
		c.Join = []string{closed.Addr().String()}
		c.JoinTimeout = 300 * time.Millisecond
	})
	select {
	case err = <-p.ended:
		p.ended <- err // for the end of the test
	case <-time.After(proxytest.Timeout):
		t.Fatal("Serve still runs although no seed answered")
	}
	if err == nil || !strings.Contains(err.Error(), "-join") {
		t.Errorf("Serve = %v; want the join that failed", err)
	}
	if has, err := p.HasState(); has || err != nil || len(p.Servers()) > 0 {
		t.Errorf("state %t, %v, servers %v; want no cluster", has, err, p.Servers())
	}
}

func TestWrongKeyOrClusterNameIsRefused(t *testing.T) {
	t.Parallel()
	key := keyring.Generate().Encode()
	member := start(t, "a", func(c *Config) {
		c.Expect = 1
		c.Key = key
	})
	waittest.Eventually(t, "a is a cluster", member.votes("a"))
	outsiders := make(map[string]*testPeer)
	for name, change := range map[string]func(*Config){
		"another-key": func(c *Config) { c.Key = keyring.Generate().Encode() },
		"no-key":      func(c *Config) { c.Key = "" },
		"another-name": func(c *Config) {
			c.Key = key
			c.ClusterName = "other"
		},
	} {
		outsiders[name] = start(t, name, func(c *Config) {
			seededBy(member)(c)
			change(c)
		})
	}
	for name, outsider := range outsiders {
		waittest.Eventually(t, "it says why it waits: "+name, outsider.logged("not in a cluster yet"))
		if outsider.inCluster() || !member.votes("a")() || !member.replicas()() {
			t.Errorf("%s: it knows %v, the member %v; want it out", name, outsider.Servers(), member.Servers())
		}
		outsider.kill(t)
	}
	friend := start(t, "b", func(c *Config) {
		seededBy(member)(c)
		c.Key = key
	})
	waittest.Eventually(t, "one with the key is let in", func() bool { return friend.clusterID() != "" })
}

// The state survives a restart on other ports, and a stopped peer leaks nothing.
func TestStateSurvivesRestart(t *testing.T) {
	path := t.TempDir()
	alone := func(c *Config) {
		c.Expect = 1
		c.Multiplier = 1
		c.Dir = dataDir(t, path)
	}
	first := start(t, "a", alone)
	waittest.Eventually(t, "a is a cluster", first.votes("a"))
	place(t, first, "one")
	first.shutDown(t)
	baseline := proxytest.Measure(t)
	for range 2 {
		again := start(t, "a", alone)
		waittest.Eventually(t, "it leads again", func() bool { return again.leading.reconciler.Load() != nil })
		if !again.hasStream("one") {
			t.Error("it does not know what it has written")
		}
		place(t, again, "two")
		again.shutDown(t)
	}
	baseline.Require(t)
}

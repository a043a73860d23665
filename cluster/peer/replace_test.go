package peer

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

func (r *testPeer) ready() bool { return r.Ready() == nil }

// at gives a peer the ports of a stopped one.
func at(old *testPeer, c *Config) {
	c.Listen = old.port.Addr().String()
	c.GossipListen = old.gossip.Addr().String()
}

// fixedPorts keeps a peer out of the ephemeral range, so that its ports stay free after it stops.
func fixedPorts(t *testing.T) func(*Config) {
	t.Helper()
	return func(c *Config) {
		c.Listen = "127.0.0.1:" + peertest.FreePort(t)
		c.GossipListen = "127.0.0.1:" + peertest.FreePort(t)
	}
}

// The founder returns with its node-id file, -bootstrap-expect 1 and no seeds.
func TestPeerWithoutItsLogNeitherVotesAsBeforeNorFounds(t *testing.T) {
	t.Parallel()
	leads, others := leader(t, startCluster(t, fixedPorts(t))...)
	old := others[0]
	waittest.Eventually(t, "it has joined", old.ready)
	waittest.Eventually(t, "the leader has joined", leads.logged("joined the cluster"))
	old.kill(t)
	for _, name := range []string{"raft", peersFile} {
		if err := os.RemoveAll(old.dir.Path(name)); err != nil {
			t.Fatal(err)
		}
	}
	name := old.config.Name
	empty := start(t, name, func(c *Config) {
		at(old, c)
		c.Expect = 1
		c.Dir = dataDir(t, old.dir.Path("."))
	})
	waittest.Within(t, slowTimeout, "it is ready", empty.ready)
	if empty.id == old.id || empty.clusterID() != leads.clusterID() || !leads.isVoter(empty.id) || leads.isServer(old.id) {
		t.Fatalf("%s replaced %s in %v; want it to vote under a new id", empty.id, old.id, leads.Servers())
	}
	waittest.Eventually(t, "the log says so", leads.logged(name+" is replaced"))
	if known := leads.Known(); len(known) != 3 {
		t.Errorf("members = %v; want each name once", known)
	}
	if err := leads.TransferLeadership(t.Context(), name); err != nil {
		t.Fatal(err)
	}
	waittest.Eventually(t, "the name means the new peer", func() bool { return empty.Status().Established })
}

// The holder of the name has failed in gossip, but its cluster port answers.
func TestLivingPeerIsNotReplaced(t *testing.T) {
	t.Parallel()
	leads, others := leader(t, startCluster(t)...)
	holder := others[0]
	waittest.Eventually(t, "it has joined", holder.ready)
	twin := start(t, holder.config.Name, seededBy(leads))
	waittest.Eventually(t, "the twin knows why it waits", func() bool { return strings.Contains(fmt.Sprint(twin.Ready()), "name is taken") })
	_ = holder.gossip.Close()
	waittest.Within(t, slowTimeout, "gossip lists both", func() bool {
		m, _ := leads.gossip.Member(holder.id)
		return superseded(m, leads.gossip.Members())
	})
	time.Sleep(4 * pollInterval)
	if !leads.isVoter(holder.id) || leads.isServer(twin.id) || twin.ready() {
		t.Errorf("servers = %v; want %s and not %s", leads.Servers(), holder.id, twin.id)
	}
}

//go:build full

package e2e

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"srsx/test/kit/peertest"
	"srsx/test/kit/redistest"
	"srsx/test/kit/waittest"
)

// Follows docs/reference/redis.md, "From Redis to a cluster, and back". The stream plays at every peer
// throughout the rolling restart.
func TestRunningFleetMigratesAndBack(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	f := startFleetOf(t, 3, peertest.Cluster{Redis: server.Addr, Env: []string{"PROXY_GRACE_QUIT_TIMEOUT=1s"}}) // its clients never leave
	register(t, f, "o1", "o2", "o3")
	must(t, f.peers[0], "origin", "weight", "o3", "7")
	encoder := startEncoders(t, live(f.peers[2].RTMP), "s", 1)[0]
	waittest.Within(t, 30*time.Second, "published", encoder.publishing)
	origin := f.peers[0].Placements(t)["live/"+encoder.name].Origin
	overRedis := f.Flags

	founder := peertest.Start(t, peertest.Options{Node: "founder", Flags: []string{"-bootstrap-expect", "1", peertest.Patient()}})
	migration := startMigration(t, founder, server, "redis", "raft")
	f.Flags = []string{"-retry-join", founder.Gossip, peertest.Patient()}
	for i, p := range f.peers {
		p.Signal(t, syscall.SIGTERM)
		requireEnd(t, p)
		f.startAgain(t, i)
		f.requireMigrated(t, i, encoder, origin)
	}
	endMigration(t, migration)
	must(t, founder, "leave")
	requireEnd(t, founder)
	f.awaitMembers(t, 3)

	migration = startMigration(t, f.peers[2], server, "raft", "redis")
	f.Flags = overRedis
	for i, p := range f.peers {
		if i < 2 {
			must(t, p, "leave")
		} else {
			p.Signal(t, syscall.SIGTERM)
		}
		requireEnd(t, p)
		f.startAgain(t, i)
		f.requireMigrated(t, i, encoder, origin)
	}
	endMigration(t, migration)
	f.awaitMembers(t, 3)
}

// requireMigrated checks that a peer has the full state after it switches backends.
func (f *fleet) requireMigrated(t *testing.T, i int, encoder *encoder, origin string) {
	t.Helper()
	p := f.peers[i]
	if lines := logLines(p, "runs without it"); len(lines) > 0 {
		t.Errorf("%s warns of a cluster that it has left: %s", p.Node, lines)
	}
	waittest.Within(t, 60*time.Second, "the stream is published", encoder.publishing)
	requireNoLoss(t, startViewers(t, live(p.RTMP), "s", 1), 25)
	if placed := p.Placements(t)["live/"+encoder.name]; placed.Origin != origin {
		t.Errorf("at %s the stream is on %q; want %s, where it was", p.Node, placed.Origin, origin)
	}
	if weight := p.Origins(t)["o3"].Weight; weight != 7 {
		t.Errorf("at %s the weight is %d; want 7, as it was set", p.Node, weight)
	}
}

func startMigration(t *testing.T, cluster *peertest.Peer, server *redistest.Server, from, to string) *peertest.Process {
	t.Helper()
	m := cluster.StartCLI(t, "migrate", "-from", from, "-to", to, "-redis-url", "redis://"+server.Addr)
	waittest.Within(t, 30*time.Second, "both backends are in sync", func() bool {
		return strings.Contains(m.Output(), "both know the same")
	})
	return m
}

func endMigration(t *testing.T, m *peertest.Process) {
	t.Helper()
	m.Signal(t, syscall.SIGINT)
	if code := m.Code(t, 10*time.Second); code != 0 {
		t.Errorf("migrate ended with %d; want 0:\n%s", code, m.Output())
	}
	if strings.Contains(m.Output(), "streams are on one origin") {
		t.Errorf("migrate found a conflict:\n%s", m.Output())
	}
}

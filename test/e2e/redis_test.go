//go:build full

package e2e

import (
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"srsx/test/kit/peertest"
	"srsx/test/kit/redistest"
	"srsx/test/kit/waittest"
)

// startRedisFleet runs n peers that share one Redis.
func startRedisFleet(t *testing.T, server *redistest.Server, n int, flags ...string) *fleet {
	t.Helper()
	return startFleetOf(t, n, peertest.Cluster{Redis: server.Addr, Flags: flags})
}

func TestWebRTCAtThreePeersOverRedis(t *testing.T) {
	t.Parallel()
	requireWebRTCAtThreePeers(t, startRedisFleet(t, redistest.Start(t), 3))
}

// Without Redis a fleet is like a cluster without a majority. Redis comes back empty.
func TestFleetGoesOnWithoutItsRedis(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	f := startRedisFleet(t, server, 2, "-place-timeout", "1s", "-ready-grace", "1s")
	register(t, f, "o1", "o2")
	encoder := startEncoders(t, live(f.peers[0].RTMP), "s", 1)
	awaitPublishing(t, encoder)
	viewers := startViewers(t, live(f.peers[1].RTMP), "s", 1)
	requireNoLoss(t, viewers, 10)
	server.Kill()
	requireNoLoss(t, viewers, 40)
	requireNoLoss(t, startViewers(t, live(f.peers[1].RTMP), "s", 1), 10) // a new viewer
	requireRefusals(t, f.peers[0], &net.Dialer{})
	late := peertest.Start(t, peertest.Options{Node: "late", NotReady: true, Flags: f.Flags[:4]})
	awaitLine(t, late, `"ready"`)
	if status, body := late.Call(t, http.MethodGet, "/readyz", nil); status != http.StatusServiceUnavailable {
		t.Errorf("/readyz of a peer that has never reached Redis = %d %s; want 503", status, body)
	}
	server.Restart(t)
	for _, p := range f.peers {
		p.AwaitReady(t)
		waittest.Within(t, 30*time.Second, "new streams are placed again", func() bool {
			return publishOnce(t, live(p.RTMP), "again-"+p.Node) == nil
		})
	}
	requireNoLoss(t, viewers, 10)
	requireUncut(t, encoder)
}

func TestLeaderOverRedisIsKilled(t *testing.T) {
	t.Parallel()
	f := startRedisFleet(t, redistest.Start(t), 3)
	register(t, f, "o1")
	leader := f.leader(t, 0)
	for _, p := range f.peers {
		awaitLine(t, p, "joined; peers alive: 3")
	}
	f.peers[leader].Kill()
	other := f.peers[(leader+1)%3]
	began := time.Now()
	if err := publishOnce(t, live(other.RTMP), "new"); err != nil {
		t.Errorf("new stream after the leader's death = %v; want it placed", err)
	}
	if took := time.Since(began); took > 2*time.Second {
		t.Errorf("it took %s; want a moment", took)
	}
	awaitLine(t, other, f.peers[leader].Node+" failed or stopped; 2 of 3 peers left")
}

func TestWrongRedisPasswordIsReportedAtStart(t *testing.T) {
	t.Parallel()
	const wrong = "open-sesame"
	server := redistest.Start(t, "--requirepass", "secret")
	host, port, _ := net.SplitHostPort(server.Addr)
	out, errs, code := peertest.CLI(t, []string{"PROXY_REDIS_PASSWORD=" + wrong}, "agent", "-lb", "redis", "-redis-host", host, "-redis-port", port,
		"-rtmp", "off", "-http", "off", "-api", "off", "-rtc", "off", "-srt", "off", "-system-api", "off")
	if code != 1 || !strings.Contains(errs, "WRONGPASS") || strings.Contains(out+errs, wrong) {
		t.Errorf("agent = %d %s%s; want Redis's reason, and no password", code, out, errs)
	}
}

// Operator commands work over Redis where they apply.
func TestCommandsOverRedis(t *testing.T) {
	t.Parallel()
	f := startRedisFleet(t, redistest.Start(t), 2)
	register(t, f, "o1", "o2")
	must(t, f.peers[0], "origin", "weight", "o1", "7")
	backup := filepath.Join(t.TempDir(), "backup")
	must(t, f.peers[1], "snapshot", "save", backup)
	if about := must(t, f.peers[1], "snapshot", "inspect", backup); !strings.Contains(about, "origins     2") {
		t.Errorf("snapshot inspect = %s; want 2 origins", about)
	}
	must(t, f.peers[0], "origin", "weight", "o1", "8")
	must(t, f.peers[1], "snapshot", "restore", backup)
	for _, p := range f.peers {
		waittest.Within(t, 30*time.Second, p.Node+" has what was saved", func() bool { return p.Origins(t)["o1"].Weight == 7 })
	}
	awaitPublishing(t, startEncoders(t, live(f.peers[0].RTMP), "s", 1))
	if placed := must(t, f.peers[1], "placement", "get", "-consistent", "live/s000"); !strings.Contains(placed, `"origin": "o`) {
		t.Errorf("placement get -consistent = %s; want where another peer has just placed it", placed)
	}
	if _, errs, code := f.peers[0].CLI(t, "raft", "list-peers"); code != 1 || !strings.Contains(errs, "shares Redis") {
		t.Errorf("raft list-peers = %d %s; want that there is none", code, errs)
	}
}

func TestKeyPrefixKeepsFleetsApartInOneRedis(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	flags := []string{"-lb", "redis", "-redis-url", "redis://" + server.Addr}
	start := func(node, prefix string) *peertest.Peer {
		return peertest.Start(t, peertest.Options{Node: node, Flags: flags, Env: []string{"PROXY_REDIS_KEY_PREFIX=" + prefix}})
	}
	blue := start("blue1", "blue")
	must(t, blue, "config", "apply", yamlFile(t, paidRules))
	requirePaidIsGuarded(t, "with the same prefix", start("blue2", "blue"))
	for node, prefix := range map[string]string{"green": "green", "plain": ""} {
		if out := must(t, start(node, prefix), "members"); strings.Contains(out, "blue") {
			t.Errorf("the peer with the prefix %q has joined the fleet with another:\n%s", prefix, out)
		}
	}

	client := redis.NewClient(&redis.Options{Addr: server.Addr})
	t.Cleanup(func() { _ = client.Close() })
	keys, err := client.Keys(t.Context(), "blue:srsx:{*").Result()
	if err != nil || len(keys) == 0 {
		t.Errorf("no key starts with the prefix and a colon: %v", err)
	}
}

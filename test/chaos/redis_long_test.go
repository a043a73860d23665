//go:build full && long && linux

package chaos

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/redistest"
	"srsx/test/kit/waittest"
)

// The Redis master dies before it replicates acknowledged placements. A second peer places the same
// streams before the first one reconnects.
func TestFailOverOfRedisLosesNoStream(t *testing.T) {
	t.Parallel()
	var streams []string
	for i := range 20 {
		streams = append(streams, fmt.Sprintf("s%d", i))
	}
	master := redistest.Start(t)
	replica := redistest.Start(t)
	toA := redistest.NewProxy(t, master)
	toB := redistest.NewProxy(t, master)
	link := redistest.NewProxy(t, master)
	start := func(node string, redis *redistest.Proxy) *peertest.Peer {
		return peertest.Start(t, peertest.Options{Node: node, Flags: []string{"-lb", "redis", "-redis-url", "redis://" + redis.Addr}})
	}
	a := start("a", toA)
	b := start("b", toB)
	for _, id := range []string{"o1", "o2"} {
		origintest.Start(t, origintest.Config{Server: id, Register: a.Register(), Interval: time.Second})
	}
	a.AwaitOrigins(t, 2)
	b.AwaitOrigins(t, 2)
	replica.Follow(t, master, link.Addr)

	toB.RouteTo(nil)
	link.RouteTo(nil)
	openAll(t, a, streams, (*mediatest.Client).Publish)
	before := a.Placements(t)
	master.Kill()
	toA.RouteTo(nil)
	replica.Promote(t)
	toB.RouteTo(replica)
	slices.Reverse(streams) // so that b picks different origins
	openAll(t, b, streams, (*mediatest.Client).Play)
	conflicts := 0
	for stream, p := range b.Placements(t) {
		if p.Origin != before[stream].Origin {
			conflicts++
		}
	}
	toA.RouteTo(replica)

	for _, p := range []*peertest.Peer{a, b} {
		waittest.Within(t, 30*time.Second, "each stream is back on its first origin at "+p.Node, func() bool {
			now := p.Placements(t)
			for stream, first := range before {
				if now[stream].Origin != first.Origin {
					return false
				}
			}
			return len(now) == len(streams)
		})
	}
	counted := int(a.Metric(t, "srsx_redis_conflicts_total", "") + b.Metric(t, "srsx_redis_conflicts_total", ""))
	table := fmt.Sprintf("| placements lost by Redis | placed again elsewhere | conflicts counted | streams lost |\n|---|---|---|---|\n| %d | %d | %d | 0 |\n",
		len(streams), conflicts, counted)
	t.Logf("\n%s", table)
	if conflicts == 0 || counted != conflicts {
		t.Errorf("%d conflicts counted; want %d, and some", counted, conflicts)
	} else if *full {
		if err := writeTable(artifactsDir(t), "redis", table); err != nil {
			t.Error(err)
		}
	}
}

// openAll publishes or plays streams at a peer until the test ends.
func openAll(t *testing.T, at *peertest.Peer, streams []string, open func(*mediatest.Client, string) error) {
	t.Helper()
	for _, name := range streams {
		waittest.Within(t, 30*time.Second, "a session begins at "+at.Node, func() bool {
			c, err := mediatest.Dial(t.Context(), mediatest.Target{Addr: at.RTMP, App: "live"})
			if err != nil {
				return false
			}
			t.Cleanup(func() { c.Close() })
			return open(c, name) == nil
		})
	}
}

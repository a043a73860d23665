//go:build full && linux

package e2e

import (
	"slices"
	"strings"
	"testing"

	"srsx/proxy/admin/client"
	"srsx/test/kit/peertest"
	"srsx/test/kit/redistest"
	"srsx/test/kit/waittest"
)

// awaitReport waits until a peer describes a stream's health in a way.
func awaitReport(t *testing.T, p *peertest.Peer, stream string, holds func(client.HealthReport) bool) {
	t.Helper()
	var report client.HealthReport
	var err error
	found := waittest.Poll(waittest.Timeout, func() bool {
		report, err = client.New(p.System, "", nil).InspectStream(t.Context(), stream)
		return err == nil && holds(report)
	})
	if !found {
		t.Fatalf("%s says of %s: %+v, %v", p.Node, stream, report, err)
	}
}

// The verdict depends on the speed of the machine, so only test/real checks it.
func TestAnyPeerReportsHealthAlsoAfterAHotRestart(t *testing.T) {
	t.Parallel()
	for _, backend := range []string{"raft", "redis"} {
		t.Run(backend, func(t *testing.T) {
			t.Parallel()
			heavy(t)
			peers := make(map[string]*installed)
			c := peertest.Cluster{Launch: func(o peertest.Options) *peertest.Peer {
				p := install(t, o)
				peers[p.Node] = p
				return p.Peer
			}}
			if backend == "redis" {
				c.Redis = redistest.Start(t).Addr
			}
			f := startFleetOf(t, 3, c)
			register(t, f, "o1")
			publisher := f.peers[0]
			player := f.peers[1]
			asked := f.peers[2]
			awaitPublishing(t, startEncoders(t, live(publisher.RTMP), "s", 1))
			requireNoLoss(t, startViewers(t, live(player.RTMP), "s", 1), 5)
			isWhole := func(r client.HealthReport) bool {
				hasViewer := len(r.Audience) == 1 && r.Audience[0].Peer == player.Node
				return r.Peer == publisher.Node && r.BitRate > 0 && r.Encoder != nil && hasViewer
			}
			awaitReport(t, asked, "live/s000", isWhole)
			requireHealthCommands(t, asked, publisher.Node, player.Node)

			peers[publisher.Node].restart(t)
			awaitReport(t, asked, "live/s000", isWhole)
		})
	}
}

// requireHealthCommands looks for the peers of live/s000 in the CLI and in the client's list.
func requireHealthCommands(t *testing.T, at *peertest.Peer, publisher, player string) {
	t.Helper()
	waittest.Eventually(t, "stream inspect names both peers", func() bool {
		text := must(t, at, "stream", "inspect", "-format", "short", "live/s000")
		return strings.Contains(text, publisher) && strings.Contains(text, player)
	})
	waittest.Eventually(t, "stream health lists the stream", func() bool {
		return strings.Contains(must(t, at, "stream", "health", "-format", "short"), "live/s000")
	})
	waittest.Eventually(t, "the client lists the stream", func() bool {
		list, err := client.New(at.System, "", nil).StreamHealth(t.Context(), client.HealthFilter{Prefix: "live/s"})
		return err == nil && slices.ContainsFunc(list.Streams, func(s client.HealthSummary) bool { return s.Peer == publisher && s.Viewers == 1 })
	})
}

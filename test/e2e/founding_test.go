//go:build full && linux

package e2e

import (
	"strings"
	"testing"
	"time"

	"srsx/test/kit/netns"
	"srsx/test/kit/peertest"
)

func TestFivePeersThatExpectThreeFoundOneCluster(t *testing.T) {
	t.Parallel()
	h := startHosted(t, 5, peertest.Patient())
	id := clusterOf(t, h.peers[0])
	requireOne := func(when string) {
		t.Helper()
		for _, p := range h.peers {
			if got := clusterOf(t, p); got != id {
				t.Errorf("%s is in cluster %s %s; want %s, as the others", p.Node, got, when, id)
			}
		}
	}
	requireOne("when all have met")
	for _, p := range h.peers {
		p.Kill()
	}
	h.startAllAgain(t)
	requireOne("when all were killed and came back")

	host := h.lan.Host(t)
	unreachable := h.lan.Host(t).IP() + ":12027"
	lost := peertest.Start(t, peertest.Options{Node: "peer6", Host: host, NotReady: true, Flags: []string{"-join", unreachable}})
	if code := lost.Code(t, time.Minute); code != 1 || !strings.Contains(lost.Output(), unreachable) {
		t.Errorf("-join with unreachable seeds = %d %s; want 1, and their addresses", code, lost.Output())
	}
	h.hosts = append(h.hosts, host)
	h.nameSeeds(t)
	h.peers = append(h.peers, h.Start(t, peertest.Options{Node: "peer6", Host: host, DataDir: lost.DataDir}))
	h.awaitMembers(t, 6)
	requireOne("after an isolated peer joined")
}

func TestPeerWithoutAClusterNamesTheFlagToBeJoined(t *testing.T) {
	t.Parallel()
	lan := netns.New(t)
	host := lan.Host(t)
	alone := peertest.Start(t, peertest.Options{Host: host})
	joiner := peertest.Start(t, peertest.Options{Node: "peer2", Host: lan.Host(t), NotReady: true, Flags: []string{"-retry-join", host.IP()}})
	awaitLine(t, alone, "wants to join", "-bootstrap-expect 1", "peer2")
	awaitLine(t, joiner, "it lacks -bootstrap-expect")
}

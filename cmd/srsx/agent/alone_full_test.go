//go:build full

package agent_test

import (
	"strings"
	"testing"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/redistest"
	"srsx/test/kit/waittest"
)

func TestDoctorWarnsOfTwoPeersFromOneFounder(t *testing.T) {
	t.Parallel()

	_, seed := startMember(t, "a", "", "-bootstrap-expect", "1")
	b, own := startMember(t, "b", "", "-join", seed)

	awaitPrinted(t, b, "doctor -format wide", `at a, bootstrap-expect is 1.*join: .{1,3}`+own)
	awaitPrinted(t, b, "status", "serve-alone")
}

func TestReplicaServesAlone(t *testing.T) {
	t.Parallel()

	a, seed := startMember(t, "a", "", "-bootstrap-expect", "1", "-serve-alone")
	b, _ := startMember(t, "b", "", "-join", seed, "-serve-alone", "-place-timeout", "10s") // startMember leaves no time for a dial

	requireServiceAlone(t, b, func() { stopPeer(t, a) })
}

func TestPeerServesAloneWithoutRedis(t *testing.T) {
	t.Parallel()

	redis := redistest.Start(t)
	options := agenttest.Options{Flags: []string{"-lb", "redis", "-redis-host", redis.Addr, "-serve-alone"}}
	requireServiceAlone(t, agenttest.Start(t, options), redis.Kill)

	newcomer := agenttest.Start(t, options)
	if _, err := newcomer.TryPublish(t, "locked"); err == nil {
		t.Error("a peer that has never had the rules admits an encoder")
	}
	if _, status, _ := newcomer.Run("status"); strings.Contains(status, "works alone") {
		t.Errorf("its status is\n%s", status)
	}
}

func requireServiceAlone(t *testing.T, p *agenttest.Peer, loseLog func()) {
	t.Helper()

	dead := p.StartOrigin(t, origintest.Config{Server: "dead"})
	createKey(t, p, "live/locked")
	waittest.Eventually(t, "the peer has its rules", func() bool {
		_, answer := p.Local().Call(t, "GET", "/readyz", "")
		return strings.Contains(answer, "true")
	})

	dead.Kill()
	loseLog()
	awaitPrinted(t, p, "status", "alive; this peer works alone")
	waittest.Eventually(t, "the dead origin is down", func() bool { return p.State(t, "dead") == "down" })

	p.StartOrigin(t, origintest.Config{Server: "late"})
	p.Publish(t, "cam")
	agenttest.RequireFrames(t, p.Play(t, "cam"), "cam")

	if _, err := p.TryPublish(t, "locked"); err == nil {
		t.Error("a locked stream is open")
	}
}

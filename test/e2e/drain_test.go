//go:build full

package e2e

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// A drain is replicated, so it outlives the leader and the peer that took the command.
func TestDrainSurvivesTheLossOfTheLeader(t *testing.T) {
	t.Parallel()
	f := startFleet(t, 3)
	register(t, f, "o1")
	lost := f.leader(t, 0)
	stay := f.peers[(lost+1)%3]
	encoder := startEncoders(t, live(stay.RTMP), "s", 1)[0]
	waittest.Within(t, 30*time.Second, "published", encoder.publishing)
	must(t, f.peers[lost], "origin", "drain", "o1", "-deadline", "15s")
	began := time.Now()
	wait := stay.StartCLI(t, "origin", "drain", "o1", "-deadline", "15s", "-wait")
	waittest.Within(t, 10*time.Second, "progress", func() bool { return strings.Contains(wait.Output(), "1 stream left, ended at ") })
	f.peers[lost].Kill()
	f.drop(lost)
	if code := wait.Code(t, 60*time.Second); code != 0 || !strings.HasSuffix(wait.Output(), "0 streams left\n") {
		t.Errorf("drain -wait = %d %s; want it to see the end", code, wait.Output())
	}
	if took := time.Since(began); took < 15*time.Second {
		t.Errorf("the stream ended after %v; want its 15s", took)
	}
	for _, p := range f.peers {
		if state := p.Origins(t)["o1"].State; state != "draining" {
			t.Errorf("o1 is %s at %s; want it draining until it is made ready", state, p.Node)
		}
	}
	must(t, stay, "origin", "ready", "o1")
	waittest.Within(t, 30*time.Second, "the encoder is back", encoder.publishing)
}

// `srsx leave` is graceful: readiness fails first, then sessions finish.
func TestLeavingPeerLetsItsSessionsRunOut(t *testing.T) {
	t.Parallel()
	f := startFleetOf(t, 3, peertest.Cluster{Env: []string{"PROXY_DRAIN_DELAY=5s", "PROXY_GRACE_QUIT_TIMEOUT=8s"}})
	register(t, f, "o1")
	startEncoders(t, live(f.peers[0].RTMP), "s", 1)
	leaves := f.peers[2]
	viewers := startViewers(t, live(leaves.RTMP), "s", 1)
	requireNoLoss(t, viewers, 10)
	leaves.AwaitReady(t) // a second probe: one alone does not count as a load balancer
	leave := leaves.StartCLI(t, "leave")
	waittest.Within(t, 10*time.Second, "readyz fails", func() bool {
		status, _ := leaves.Call(t, http.MethodGet, "/readyz", nil)
		return status == http.StatusServiceUnavailable
	})
	if membersAt(t, f.peers[0])[leaves.Node].Role == "none" {
		t.Error("the peer was out of the cluster before load balancers could notice")
	}
	if code := leave.Code(t, 30*time.Second); code != 0 {
		t.Fatalf("leave = %d %s", code, leave.Output())
	}
	requireNoLoss(t, viewers, 20)
	requireEnd(t, leaves)
	f.drop(2)
	f.awaitVoters(t, 2)
}

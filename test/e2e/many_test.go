//go:build full

package e2e

import (
	"slices"
	"testing"
	"time"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// published counts the streams that have a publisher, by origin.
func published(t *testing.T, peer *peertest.Peer) (byOrigin map[string]int, total int) {
	t.Helper()
	byOrigin = make(map[string]int)
	for _, p := range peer.Placements(t) {
		if p.Publishing {
			byOrigin[p.Origin]++
			total++
		}
	}
	return byOrigin, total
}

func TestManyStreamsAreBalancedAndSurviveTheirOrigin(t *testing.T) {
	t.Parallel()
	heavy(t)
	const streams = 200
	doomed := startLAL(t, "lal1")
	peer := startPeer(t, doomed, startLAL(t, "lal2"), startNginx(t, "nginx1"))
	if _, errs, code := peer.CLI(t, "origin", "weight", "nginx1", "200"); code != 0 {
		t.Fatalf("origin weight = %d %s", code, errs)
	}
	encoders := startEncoders(t, live(peer.RTMP), "s", streams)
	waittest.Within(t, 60*time.Second, "all streams published", func() bool {
		// A placement counts its publisher before the origin has accepted it.
		return !slices.ContainsFunc(encoders, func(e *encoder) bool { return !e.publishing() })
	})
	byOrigin, _ := published(t, peer)
	for id, want := range map[string]int{"lal1": 50, "lal2": 50, "nginx1": 100} {
		if got := byOrigin[id]; got < want-2 || got > want+2 {
			t.Errorf("%s has %d streams; want about %d by its weight (all: %v)", id, got, want, byOrigin)
		}
	}

	for _, e := range encoders {
		e.resetStats()
	}
	doomed.Kill()
	waittest.Within(t, 30*time.Second, "all streams published without the dead origin", func() bool {
		now, n := published(t, peer)
		return n == streams && now["lal1"] == 0
	})
	for _, e := range encoders {
		if _, cuts := e.measured(); cuts > 0 {
			t.Errorf("%s was disconnected", e.name)
		}
	}

	startEncoders(t, live(peer.RTMP), "late", 20)
	waittest.Within(t, 30*time.Second, "new streams published", func() bool {
		_, n := published(t, peer)
		return n == streams+20
	})
	byOrigin, _ = published(t, peer)
	if byOrigin["lal1"] != 0 {
		t.Errorf("the dead origin got %d new streams", byOrigin["lal1"])
	}
	viewer, err := mediatest.Dial(t.Context(), live(peer.RTMP))
	if err != nil {
		t.Fatal(err)
	}
	defer viewer.Close()
	err = viewer.Play("s000")
	if err != nil {
		t.Fatal(err)
	}
	if name, _, err := viewer.NextFrame(); err != nil || name != "s000" {
		t.Errorf("frame = %q, %v; want one of s000", name, err)
	}
}

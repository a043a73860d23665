//go:build full

package e2e

import (
	"strings"
	"sync"
	"testing"

	"srsx/test/kit/peertest"
	"srsx/test/kit/srttest"
	"srsx/test/kit/waittest"
)

// players counts the playing callers at an origin.
func players(o *srttest.Origin) (n int) {
	for _, seen := range o.Seen() {
		if strings.Contains(seen.StreamID, "m=request") {
			n++
		}
	}
	return n
}

func TestEdgePlaysOneSessionToManyBySRT(t *testing.T) {
	t.Parallel()
	origin := srttest.StartOrigin(t, srttest.OriginConfig{})
	proxy := srtPeer(t, origin)
	edge := edgeBefore(t, proxy)
	encodeSRT(t, edge.SRT, srttest.Publish("live/cam")) // straight through to the origin
	waittest.Eventually(t, "the origin has the stream", func() bool { return origin.Publishing("live/cam") })
	listen(t, edge, "live/cam") // keeps the pull open between the other viewers
	var viewers sync.WaitGroup
	for _, latency := range []string{"120000", "500000", "1000000"} { // us
		viewers.Go(func() {
			requirePlaysBySRT(t, edge.SRT, srttest.Request("live/cam"), 3, "-latency", latency)
		})
	}
	viewers.Wait()
	requirePlaysBySRT(t, edge.SRT, "live/cam", 2) // a late viewer starts with tables and a key frame
	if n := players(origin); n != 1 {
		t.Errorf("%d callers played at the origin; want one for five viewers", n)
	}
}

// An edge cannot read encrypted SRT, so each player gets its own origin session.
func TestEdgePassesEncryptedSRTOn(t *testing.T) {
	t.Parallel()
	secret := []string{"-passphrase", "correct horse", "-pbkeylen", "16"}
	origin := srttest.StartOrigin(t, srttest.OriginConfig{Passphrase: secret[1]})
	edge := edgeBefore(t, srtPeer(t, origin))
	encodeSRT(t, edge.SRT, srttest.Publish("live/cam"), secret...)
	waittest.Eventually(t, "the origin has the stream", func() bool { return origin.Publishing("live/cam") })
	for range 2 {
		requirePlaysBySRT(t, edge.SRT, srttest.Request("live/cam"), 2, secret...)
	}
	if n := players(origin); n != 2 {
		t.Errorf("%d callers played at the origin; want both", n)
	}
}

func TestEdgePassesOnARefusalBySRT(t *testing.T) {
	t.Parallel()
	const forbidden = 2403
	origin := srttest.StartOrigin(t, srttest.OriginConfig{Reject: func(string) uint32 { return forbidden }})
	requireRejected(t, edgeBefore(t, srtPeer(t, origin)), srttest.Request("live/cam"), "forbidden")
}

// requireRejected checks that a peer rejects a caller; reason is libsrt's name.
func requireRejected(t *testing.T, peer *peertest.Peer, streamID, reason string) {
	t.Helper()
	if conn, err := srttest.CallBriefly(peer.SRT, streamID, ""); err == nil {
		_ = conn.Close()
		t.Errorf("%s: %s is connected", peer.Node, streamID)
		return
	}
	if n := peer.Metric(t, "srsx_srt_rejections_total", `"`+reason+`"`); n == 0 {
		t.Errorf("%s: %s is refused for another reason than %s", peer.Node, streamID, reason)
	}
}

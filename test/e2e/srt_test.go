//go:build full

package e2e

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"srsx/test/kit/peertest"
	"srsx/test/kit/srttest"
	"srsx/test/kit/waittest"
)

// srtPeer runs a peer in front of SRT origins.
func srtPeer(t *testing.T, origins ...*srttest.Origin) *peertest.Peer {
	t.Helper()
	peer := peertest.Start(t, peertest.Options{Config: srtOrigins(origins...)})
	peer.AwaitOrigins(t, len(origins))
	return peer
}

// srtOrigins is the configuration of origins: o1, o2, ...
func srtOrigins(origins ...*srttest.Origin) string {
	var conf strings.Builder
	conf.WriteString("origins:\n")
	for i, o := range origins {
		fmt.Fprintf(&conf, "  - {id: o%d, rtmp: [%q], srt: [%q], labels: [srttest]}\n", i+1, o.TCP(), o.Addr())
	}
	return conf.String()
}

// encodeSRT publishes the ordinary clip by SRT.
func encodeSRT(t *testing.T, addr, streamID string, options ...string) {
	t.Helper()
	ordinary.publish(t, slices.Concat(options, []string{"-f", "mpegts", "-srt_streamid", streamID, "srt://" + addr})...)
}

// requirePlaysBySRT checks that ffmpeg gets some seconds of the ordinary clip without a flaw.
func requirePlaysBySRT(t *testing.T, addr, streamID string, seconds int, options ...string) {
	t.Helper()
	ordinary.requirePlays(t, "srt://"+addr, seconds, append([]string{"-srt_streamid", streamID}, options...)...)
}

func TestSRTIsPublishedAndPlayed(t *testing.T) {
	t.Parallel()
	for name, options := range map[string][]string{
		"clear":   nil,
		"AES-128": {"-passphrase", "correct horse", "-pbkeylen", "16"},
		"AES-256": {"-passphrase", "correct horse", "-pbkeylen", "32"},
	} {
		t.Run(name, func(t *testing.T) {
			config := srttest.OriginConfig{}
			if options != nil {
				config.Passphrase = options[1]
			}
			origin := srttest.StartOrigin(t, config)
			peer := srtPeer(t, origin)
			encodeSRT(t, peer.SRT, srttest.Publish("live/cam"), options...)
			waittest.Eventually(t, "the origin has the stream", func() bool { return origin.Publishing("live/cam") })
			if p := peer.Placements(t)["live/cam"]; !p.Publishing || p.Origin != "o1" {
				t.Errorf("placement = %+v; want it published at o1", p)
			}
			requirePlaysBySRT(t, peer.SRT, srttest.Request("live/cam"), 3, options...)
			for _, seen := range origin.Seen() {
				if seen.Encrypted != (options != nil) {
					t.Errorf("%+v; want it encrypted: %v", seen, options != nil)
				}
			}
			if in, out := peer.Metric(t, "srsx_media_bytes_total", `direction="in",kind="srt"`), peer.Metric(t, "srsx_media_bytes_total", `direction="out",kind="srt"`); in == 0 || out == 0 {
				t.Errorf("%v bytes counted in, %v out", in, out)
			}
		})
	}
}

// libsrt prints the rejection reason. It has a text for each of its own codes, and one for all
// application codes.
func TestLibsrtLearnsWhyItIsRefused(t *testing.T) {
	t.Parallel()
	origin := srttest.StartOrigin(t, srttest.OriginConfig{Passphrase: "correct horse", Reject: func(id string) uint32 {
		if strings.Contains(id, "forbidden") {
			return 2403
		}
		return 0
	}})
	peer := srtPeer(t, origin)
	const applications = "Application-defined rejection reason"
	for options, want := range map[string]string{
		"streamid=live/forbidden":                    applications,
		"streamid=#!::r=live/cam,m=bidirectional":    applications,
		"streamid=live/cam&passphrase=wrong+one+one": "Incorrect passphrase",
	} {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		out, _ := exec.CommandContext(ctx, toolPath(t, "srt-live-transmit"), "-a:no", "-ll:note", "srt://"+peer.SRT+"?"+options, "file://con").CombinedOutput()
		cancel()
		if !strings.Contains(string(out), want) {
			t.Errorf("srt-live-transmit with %s says\n%s; want %s in it", options, out, want)
		}
	}
	for _, reason := range []string{"forbidden", "bad_mode", "badsecret"} {
		if n := peer.Metric(t, "srsx_srt_rejections_total", `"`+reason+`"`); n == 0 {
			t.Errorf("no rejection is counted for %s", reason)
		}
	}
}

func TestSRTPublishedAtOnePeerPlaysAtAnother(t *testing.T) {
	t.Parallel()
	a := srttest.StartOrigin(t, srttest.OriginConfig{})
	b := srttest.StartOrigin(t, srttest.OriginConfig{})
	f := startSRTFleet(t, a, b)
	for i, name := range []string{"live/one", "live/two"} {
		encodeSRT(t, f.peers[i].SRT, srttest.Publish(name))
		waittest.Eventually(t, name+" is published", func() bool { return a.Publishing(name) || b.Publishing(name) })
		for j := range 2 {
			requirePlaysBySRT(t, f.peers[(i+1+j)%3].SRT, srttest.Request(name), 2)
		}
	}
	if a.Publishing("live/one") == a.Publishing("live/two") {
		t.Error("both streams are at one origin; want one at each")
	}
}

// startSRTFleet runs three peers in front of origins.
func startSRTFleet(t *testing.T, origins ...*srttest.Origin) *fleet {
	t.Helper()
	f := startFleetOf(t, 3, peertest.Cluster{Config: srtOrigins(origins...), Env: []string{"PROXY_GRACE_QUIT_TIMEOUT=1s"}})
	for _, p := range f.peers {
		p.AwaitOrigins(t, len(origins))
	}
	return f
}

func srtName(i int) string { return fmt.Sprintf("live/s%02d", i) }

// startSRTFlows publishes streams at one peer and plays each at another.
func startSRTFlows(t *testing.T, publish, play *peertest.Peer, n int) (publishers []*srttest.Publisher, players []*srttest.Player) {
	t.Helper()
	for i := range n {
		publishers = append(publishers, srttest.StartPublisher(t, publish.SRT, srtName(i)))
	}
	for i := range n {
		players = append(players, srttest.StartPlayer(t, play.SRT, srtName(i)))
	}
	requireSRTWhole(t, players, 10)
	return publishers, players
}

// requireSRTWhole checks that players receive more messages. It tolerates the few that a busy
// machine delivers too late for the connection's latency.
func requireSRTWhole(t *testing.T, players []*srttest.Player, more uint32) {
	t.Helper()
	starts := make([]srttest.Played, len(players))
	for i, p := range players {
		starts[i] = p.Seen()
	}
	for i, p := range players {
		waittest.Within(t, 30*time.Second, fmt.Sprintf("player %d continues", i), func() bool {
			seen := p.Seen()
			return seen.Err != nil || seen.Messages >= starts[i].Messages+more
		})
		if seen := p.Seen(); seen.Err != nil || seen.Lost > seen.Messages/25 {
			t.Errorf("player %d = %+v; want hardly any lost", i, seen)
		}
	}
}

func requireSRTUncut(t *testing.T, publishers []*srttest.Publisher) {
	t.Helper()
	for i, p := range publishers {
		if err := p.Err(); err != nil {
			t.Errorf("publisher %d was cut off: %v", i, err)
		}
	}
}

// The kernel of a hung origin still accepts packets and reports no error. Flows at other origins
// are unaffected.
func TestOriginHangsWhileSRTFlows(t *testing.T) {
	t.Parallel()
	heavy(t)
	good := srttest.StartOrigin(t, srttest.OriginConfig{})
	alive := srttest.StartOrigin(t, srttest.OriginConfig{}).TCP() // answers the other origin's liveness check
	port := peertest.FreePort(t)
	hung := peertest.Run(t, peertest.Command{
		Path: "/bin/sh", Args: []string{"-c", "exec " + toolPath(t, "srt-live-transmit") + " -q 'srt://127.0.0.1:" + port + "?mode=listener' file://con > /dev/null"},
	})
	config := srtOrigins(good) + fmt.Sprintf("  - {id: hung, rtmp: [%q], srt: [\"127.0.0.1:%s\"], labels: [hung]}\n", alive, port) +
		"rules: [{match: \"__defaultVhost__/hung/*\", pool: hung}, {match: \"*/*/*\", pool: srttest}]\n"
	peer := peertest.Start(t, peertest.Options{Config: config})
	peer.AwaitOrigins(t, 2)
	publishers, players := startSRTFlows(t, peer, peer, udpStreams)
	victim, err := srttest.CallBriefly(peer.SRT, srttest.Publish("hung/cam"), "")
	if err != nil {
		t.Fatal(err)
	}
	defer victim.Close() //nolint:errcheck // it ends either way
	hung.Signal(t, syscall.SIGSTOP)
	if conn, err := srttest.CallBriefly(peer.SRT, srttest.Publish("hung/late"), ""); err == nil {
		_ = conn.Close()
		t.Error("a caller was connected to an origin that hangs")
	}
	requireSRTWhole(t, players, 50)
	requireSRTUncut(t, publishers)
}

//go:build full

package e2e

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"srsx/test/kit/netns"
	"srsx/test/kit/peertest"
	"srsx/test/kit/srttest"
	"srsx/test/kit/waittest"
)

// Few flows run for long, because each connection costs 400 control packets a second, whatever its bit rate.
const lossyFlows = 2

// lossyLatency takes the machine's speed out of the result. SRT gives up a lost packet after the latency, from which
// gosrt subtracts the time of its handshake. So this is the longest handshake, 3 s, plus the longest silence, 5 s.
const lossyLatency = 8 * time.Second

// The endpoints retransmit lost packets, and a peer between them must not interfere. Direct flows
// are the baseline.
func TestSRTRecoversWhatIsLostAsItDoesDirectly(t *testing.T) {
	t.Parallel()
	for _, percent := range []int{1, 10} {
		t.Run(fmt.Sprintf("%d percent", percent), func(t *testing.T) {
			lan := netns.New(t)
			crowd := lan.Host(t)
			at := lan.Host(t)
			originHost := lan.Host(t)
			var origin *srttest.Origin
			within(t, originHost, func() {
				origin = srttest.StartOrigin(t, srttest.OriginConfig{Addr: originHost.IP() + ":10080"})
			})
			peer := peertest.Start(t, peertest.Options{Config: srtOrigins(origin), Host: at})
			peer.AwaitOrigins(t, 1)
			var direct, proxied []*srttest.Player
			within(t, crowd, func() {
				direct = startLossy(t, origin, origin.Addr(), "direct")
				proxied = startLossy(t, origin, peer.SRT, "proxied")
			})
			crowd.Lose(t, percent)
			originHost.Lose(t, percent)

			players := slices.Concat(direct, proxied)
			requireSRTWhole(t, players, 1) // after the latency of both legs
			for range 5 {
				requireSRTWhole(t, players, 100)
			}
			for i, p := range players {
				if seen := p.Seen(); seen.Lost > 0 {
					t.Errorf("player %d = %+v; want all packets repaired", i, seen)
				}
			}

			for _, end := range []*netns.Host{crowd, originHost} {
				if end.Lost(t) == 0 {
					t.Error("the network has lost nothing")
				}
			}
		})
	}
}

func within(t *testing.T, h *netns.Host, f func()) {
	t.Helper()
	if err := h.At(func() error { f(); return nil }); err != nil {
		t.Fatal(err)
	}
}

// startLossy publishes and plays streams by one address.
func startLossy(t *testing.T, origin *srttest.Origin, addr, prefix string) (players []*srttest.Player) {
	t.Helper()
	for i := range lossyFlows {
		name := fmt.Sprintf("live/%s%d", prefix, i)
		srttest.StartPublisherWith(t, addr, name, lossyLatency)
		waittest.Within(t, 30*time.Second, name+" is published", func() bool { return origin.Publishing(name) })
		players = append(players, srttest.StartPlayerWith(t, addr, name, lossyLatency))
	}
	return players
}

// This test and the next use Haivision's tools, in libsrt's live mode and file mode.
func TestSRTProgramsPassLiveStreams(t *testing.T) {
	t.Parallel()
	origin := srttest.StartOrigin(t, srttest.OriginConfig{Passphrase: "correct-horse"})
	peer := srtPeer(t, origin)
	transmit := toolPath(t, "srt-live-transmit")
	uri := func(id string) string {
		return "'srt://" + peer.SRT + "?passphrase=correct-horse&pbkeylen=32&streamid=" + id + "'"
	}
	ordinary.pipeTo(t, "mpegts", transmit+" -q -chunk:1316 file://con "+uri("#!::r=live/cam,m=publish"))
	waittest.Eventually(t, "the origin has the stream", func() bool { return origin.Publishing("live/cam") })
	file := filepath.Join(t.TempDir(), "received.ts")
	peertest.Run(t, peertest.Command{Path: "/bin/sh", Args: []string{"-c", "exec " + transmit + " -q " + uri("#!::r=live/cam,m=request") + " file://con >" + file}})
	const enough = 200_000 // bytes: about six seconds
	var received []byte
	waittest.Eventually(t, "some seconds of media", func() bool {
		received, _ = os.ReadFile(file) // the shell creates it
		return len(received) >= enough
	})
	ordinary.requireFlawless(t, "srt-live-transmit", received, 3)
}

func TestSRTFilesArriveWhole(t *testing.T) {
	t.Parallel()
	file := make([]byte, 8<<20)
	for i := range file {
		file[i] = byte(rand.Uint32())
	}
	want := sha256.Sum256(file)
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "in"), file, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, options := range []string{"", "&passphrase=correct-horse&pbkeylen=32"} {
		out := filepath.Join(t.TempDir(), "in") // the receiver's stream id is the name of its file
		port := peertest.FreePort(t)            // the TCP port answers the liveness check
		tcp := srttest.StartOrigin(t, srttest.OriginConfig{}).TCP()
		sender := peertest.Run(t, peertest.Command{
			Path: toolPath(t, "srt-file-transmit"), Args: []string{"file://" + filepath.Join(dir, "in"), "srt://127.0.0.1:" + port + "?mode=listener" + options},
		})
		peer := peertest.Start(t, peertest.Options{Config: fmt.Sprintf("origins: [{id: files, rtmp: [%q], srt: [\"127.0.0.1:%s\"]}]\n", tcp, port)})
		peer.AwaitOrigins(t, 1)
		peertest.Shell(t, dir, toolPath(t, "srt-file-transmit")+" 'srt://"+peer.SRT+"?streamid=in"+options+"' file://"+filepath.Dir(out)+"/")
		if code := sender.Code(t, 30*time.Second); code != 0 {
			t.Errorf("sender ended with %d:\n%s", code, sender.Output())
		}
		got, err := os.ReadFile(out)
		if err != nil || sha256.Sum256(got) != want {
			t.Errorf("%d bytes arrived, %v; want the %d that were sent", len(got), err, len(file))
		}
	}
}

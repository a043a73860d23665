//go:build full

package e2e

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/rtctest"
	"srsx/test/kit/waittest"
)

// requireSays runs a command, and checks its exit code and some texts of its output on either stream.
func requireSays(t *testing.T, p *peertest.Peer, line string, wantCode int, wants ...string) (stdout string) {
	t.Helper()
	stdout, notes, code := p.CLI(t, strings.Fields(line)...)
	if code != wantCode {
		t.Errorf("srsx %s = %d %s; want %d", line, code, notes, wantCode)
	}
	for _, want := range wants {
		if !strings.Contains(stdout+notes, want) {
			t.Errorf("srsx %s does not say %q:\n%s", line, want, stdout+notes)
		}
	}
	return stdout
}

// The next origin refuses players as SRS does when its on_play hook finds a token expired.
func TestDrainNamesThePlayerThatTheNextOriginRefuses(t *testing.T) {
	t.Parallel()
	f := startFleet(t, 3)
	origins := register(t, f, "o1", "o2")
	origins[1].Behave(origintest.Script{DenyPlay: true})
	must(t, f.peers[0], "origin", "drain", "o2", "-keep")
	encoders := startEncoders(t, live(f.peers[0].RTMP), "s", 1)
	awaitPublishing(t, encoders)
	requireNoLoss(t, startViewers(t, live(f.peers[1].RTMP), "s", 1), 10)
	operator := f.peers[2]
	must(t, operator, "origin", "ready", "o2")
	waittest.Within(t, 30*time.Second, "the plan has an origin", func() bool {
		return strings.Contains(must(t, operator, "plan", "drain", "o1"), "1 to o2")
	})

	requireSays(t, operator, "plan drain o1 -format json", 0, "token has expired")
	out := requireSays(t, operator, "origin drain o1 -wait -timeout 1m", 0,
		"cut: rtmp player 127.0.0.1:", " of live/s000 at "+f.peers[1].Node+": ", "the next origin, o2")
	if !strings.HasSuffix(out, "0 streams left\n") {
		t.Errorf("the output is %q; want it to end with the count", out)
	}
	requireUncut(t, encoders)
}

func TestDrainNamesThePullThatTheNextOriginRefuses(t *testing.T) {
	t.Parallel()
	peer := peertest.Start(t, peertest.Options{Flags: []string{"-role", "both"}})
	origintest.Start(t, origintest.Config{Server: "o1", Register: peer.Register()})
	peer.AwaitOrigins(t, 1)
	awaitPublishing(t, startEncoders(t, live(peer.RTMP), "s", 1))
	requireNoLoss(t, startViewers(t, live(peer.RTMP), "s", 1), 10)
	origintest.Start(t, origintest.Config{Server: "o2", Register: peer.Register(), Script: origintest.Script{DenyPlay: true}})
	peer.AwaitOrigins(t, 2)
	requireSays(t, peer, "origin drain o1 -wait -timeout 1m", 0, "the pull for all viewers of live/s000")
}

func TestDrainSparesOrNamesAWebRTCEncoder(t *testing.T) {
	t.Parallel()
	peer := peertest.Start(t, peertest.Options{})
	first := rtctest.Start(t, rtctest.Config{Server: "o1", Register: peer.Register()})
	peer.AwaitOrigins(t, 1)
	rtctest.Publish(t, rtctest.Dial{URL: "http://" + peer.API + whip})
	rtctest.Start(t, rtctest.Config{Server: "o2", Register: peer.Register()})
	peer.AwaitOrigins(t, 2)

	requireSays(t, peer, "plan drain o1", 0, "cannot move: whip publisher 127.0.0.1:")
	requireSays(t, peer, "origin drain o1 -only-movable -keep", 2, "neither -keep nor -deadline")
	sparing := peer.StartCLI(t, "origin", "drain", "o1", "-only-movable", "-wait")
	waittest.Within(t, 30*time.Second, "the drain says why it waits", func() bool {
		return strings.Contains(sparing.Output(), "live/cam stays: its whip publisher")
	})
	if first.Sessions() != 1 {
		t.Fatal("-only-movable has cut the encoder")
	}

	out := requireSays(t, peer, "origin drain o1 -wait -timeout 1m -format json", 0, "are cut when their stream moves: 1")
	lines := strings.Split(strings.TrimSpace(out), "\n")
	var last struct {
		Data struct {
			Cut struct {
				Clients []struct{ Kind, Reason string }
			}
		}
	}
	err := json.Unmarshal([]byte(lines[len(lines)-1]), &last)
	if cut := last.Data.Cut.Clients; err != nil || len(cut) != 1 || cut[0].Kind != "whip" || !strings.Contains(cut[0].Reason, "cannot follow") {
		t.Errorf("the last line of %s does not name the encoder (%v)", out, err)
	}
	if code := sparing.Code(t, time.Minute); code != 0 {
		t.Errorf("the first drain = %d %s; want it to see the end", code, sparing.Output())
	}
}

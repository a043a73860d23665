//go:build full

package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"srsx/proxy/admin/client"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/rtctest"
	"srsx/test/kit/waittest"
)

const whipTerminate = "-whip-terminate"

// rtcOrigins are origins that have registered at a peer, by id.
type rtcOrigins map[string]*rtctest.Origin

func startRTCOrigins(t *testing.T, p *peertest.Peer, configs ...rtctest.Config) rtcOrigins {
	t.Helper()

	origins := make(rtcOrigins)
	for _, config := range configs {
		config.Register = p.Register()
		o := rtctest.Start(t, config)
		origins[o.Server()] = o
	}
	p.AwaitOrigins(t, len(configs))

	return origins
}

// split returns the origin that has the stream, and another if there is one.
func (all rtcOrigins) split(t *testing.T, p *peertest.Peer) (holder, other *rtctest.Origin) {
	t.Helper()

	waittest.Eventually(t, "a placement", func() bool {
		for _, placement := range p.Placements(t) {
			holder = all[placement.Origin]
		}

		return holder != nil
	})

	for _, o := range all {
		if o != holder {
			other = o
		}
	}

	return holder, other
}

// playAt plays at an origin itself, so it shows what the peer sends there.
func playAt(t *testing.T, o *rtctest.Origin) *rtctest.Client {
	t.Helper()

	return rtctest.Play(t, rtctest.Dial{URL: "http://" + o.API() + whep})
}

func isClosed(c *rtctest.Client) bool {
	return c.PC.ConnectionState() == webrtc.PeerConnectionStateClosed
}

func awaitCloseNotify(t *testing.T, c *rtctest.Client) {
	t.Helper()
	waittest.Eventually(t, "the encoder gets close_notify", func() bool { return isClosed(c) })
}

func mustRun(t *testing.T, p *peertest.Peer, args ...string) string {
	t.Helper()

	out, messages, code := p.CLI(t, args...)
	if code != 0 {
		t.Fatalf("srsx %v: %d: %s%s", args, code, out, messages)
	}

	return out + messages
}

// encoderID returns the id of the only publisher's session.
func encoderID(t *testing.T, p *peertest.Peer) (id string) {
	t.Helper()

	var reply struct {
		Data struct{ Sessions []struct{ ID, Kind string } }
	}
	_, body := p.Call(t, http.MethodGet, "/api/v1/sessions", nil)
	if err := json.Unmarshal([]byte(body), &reply); err != nil {
		t.Fatal(err)
	}

	for _, s := range reply.Data.Sessions {
		if s.Kind == "whip" {
			id = s.ID
		}
	}

	return id
}

func TestTerminatedEncoderOutlivesItsOrigins(t *testing.T) {
	t.Parallel()

	for name, config := range map[string]rtctest.Config{"as SRS": {}, "full ICE": {Full: true}, "TCP only": {TCPOnly: true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			config.Bearer = "token"
			p := peertest.Start(t, peertest.Options{Flags: []string{whipTerminate, "-trusted", "127.0.0.1"}})
			origins := startRTCOrigins(t, p, config, config)
			encoder := rtctest.Publish(t, rtctest.Dial{
				URL: "http://" + p.API + whip + "&secret=a%20b", Bearer: config.Bearer, Header: http.Header{"X-Forwarded-For": {"203.0.113.7"}},
			})

			first, second := origins.split(t, p)
			play := func(o *rtctest.Origin) *rtctest.Client {
				return rtctest.Play(t, rtctest.Dial{URL: "http://" + o.API() + whep, Bearer: config.Bearer})
			}
			before, after := play(first), play(second)
			requireUnbroken(t, before, 50)

			if plan := mustRun(t, p, "plan", "drain", first.Server()); strings.Contains(plan, "cannot") {
				t.Errorf("the plan counts the encoder as one that stays:\n%s", plan)
			}
			mustRun(t, p, "placement", "move", "live/cam", "-to", second.Server())
			requireUnbroken(t, after, 50)
			waittest.Eventually(t, "the first origin is left", func() bool { return len(first.Seen(http.MethodDelete)) == 1 })

			old := before.Received()
			if last, next := old[len(old)-1].Number, after.Received()[0].Number; next > last {
				t.Errorf("the first origin ends with packet %d, and the second starts with %d", last, next)
			}

			again := play(first)
			second.Kill()
			requireUnbroken(t, again, 50)

			for _, o := range origins {
				for _, seen := range o.Seen(http.MethodPost) {
					isComplete := strings.Contains(seen.URI, "&secret=a%20b") && seen.Header.Get("X-Real-Ip") == "203.0.113.7"
					if strings.Contains(seen.URI, "/whip/") && !isComplete {
						t.Errorf("an origin got %s with %v; want the encoder's query and address", seen.URI, seen.Header)
					}
				}
			}
			if isClosed(encoder) || slices.Contains(encoder.States(), webrtc.ICEConnectionStateDisconnected) {
				t.Errorf("the encoder went through %v", encoder.States())
			}
		})
	}
}

func TestTerminatedEncoderFeedsCopies(t *testing.T) {
	t.Parallel()

	p := peertest.Start(t, peertest.Options{Config: "whip-terminate: true\nrules: [{match: '*/live/cam', copies: 2}]\n"})
	origins := startRTCOrigins(t, p, rtctest.Config{}, rtctest.Config{})
	rtctest.Publish(t, rtctest.Dial{URL: "http://" + p.API + "/rtc/v1/publish/", Stream: "webrtc://host/live/cam"})

	primary, copied := origins.split(t, p)
	survivor := playAt(t, copied)
	requireUnbroken(t, playAt(t, primary), 50)
	requireUnbroken(t, survivor, 50)

	primary.Kill()
	requireUnbroken(t, survivor, 200)
}

func TestOriginsRefuseATerminatedEncoder(t *testing.T) {
	t.Parallel()

	p := peertest.Start(t, peertest.Options{Flags: []string{whipTerminate}})
	origins := startRTCOrigins(t, p, rtctest.Config{Bearer: "token"})

	_, err := rtctest.TryPublish(t, rtctest.Dial{URL: "http://" + p.API + whip, Bearer: "wrong"})
	if !strings.Contains(fmt.Sprint(err), "status 401: no such token") {
		t.Errorf("with a wrong token: %v; want the origin's refusal", err)
	}
	requireNoWebRTC(t, p)

	encoder := rtctest.Publish(t, rtctest.Dial{URL: "http://" + p.API + whip, Bearer: "token"})
	holder, _ := origins.split(t, p)
	player := rtctest.Play(t, rtctest.Dial{URL: "http://" + holder.API() + whep, Bearer: "token"})
	requireUnbroken(t, player, 50)

	strict := rtctest.Start(t, rtctest.Config{Register: p.Register(), Bearer: "another"})
	p.AwaitOrigins(t, 2)
	if _, messages, code := p.CLI(t, "placement", "move", "live/cam", "-to", strict.Server()); code == 0 || !strings.Contains(messages, "refuse") {
		t.Errorf("a move to an origin that refuses: %d: %s", code, messages)
	}
	requireUnbroken(t, player, 50)

	holder.Kill()
	awaitCloseNotify(t, encoder)
	requireNoWebRTC(t, p)
}

// SRS ends a session without a word.
func TestKickAtTheOriginEndsATerminatedEncoder(t *testing.T) {
	t.Parallel()

	p := peertest.Start(t, peertest.Options{Flags: []string{whipTerminate}})
	healthy := origintest.Start(t, origintest.Config{}).RTMP() // otherwise the silence would be a hang
	holder := rtctest.Start(t, rtctest.Config{Register: p.Register(), RTMP: healthy})
	p.AwaitOrigins(t, 1)
	encoder := rtctest.Publish(t, rtctest.Dial{URL: "http://" + p.API + whip})
	requireUnbroken(t, playAt(t, holder), 50)

	holder.Silence(true)
	awaitCloseNotify(t, encoder)
	if offers := len(holder.Seen(http.MethodPost)); offers != 2 {
		t.Errorf("%d offers; want the player's, and one for the encoder", offers)
	}
}

func TestTerminatedEncoderIsEndedAtAnyPeer(t *testing.T) {
	t.Parallel()

	home := peertest.Start(t, peertest.Options{Flags: []string{whipTerminate, "-bootstrap-expect", "1"}, Env: []string{"PROXY_GRACE_QUIT_TIMEOUT=100ms"}})
	other := peertest.Start(t, peertest.Options{Node: "peer2", Flags: []string{"-non-voter", "-retry-join", home.Gossip}})
	origin := rtctest.Start(t, rtctest.Config{Register: home.Register()})
	other.AwaitOrigins(t, 1)

	for _, c := range []struct {
		name string
		end  func(encoder *rtctest.Client, keyID string)
	}{
		{"DELETE", func(encoder *rtctest.Client, _ string) { encoder.Delete(t, encoder.ResourceAt(other.API)) }},
		{"a kick", func(*rtctest.Client, string) { mustRun(t, other, "session", "kick", encoderID(t, other), "-yes") }},
		{"a revoked key", func(_ *rtctest.Client, keyID string) { revokeKey(t, other, keyID) }},
		{"SIGTERM", func(*rtctest.Client, string) { _ = syscall.Kill(home.PID(), syscall.SIGTERM) }},
	} {
		t.Log(c.name)
		key := createKey(t, home, client.KeyRequest{Stream: "live/cam"})
		encoder := rtctest.Publish(t, rtctest.Dial{URL: "http://" + home.API + whip, Bearer: key.Secret})
		player := playAt(t, origin)
		requireUnbroken(t, player, 20)

		header := http.Header{"Content-Type": {"application/trickle-ice-sdpfrag"}, "If-Match": {encoder.Reply.Header.Get("ETag")}}
		reply, err := rtctest.Call(http.MethodPatch, encoder.ResourceAt(other.API), "a=end-of-candidates\r\n", header)
		if err != nil || reply.Status != http.StatusNoContent {
			t.Errorf("PATCH at the other peer = %d %s, %v", reply.Status, reply.Body, err)
		}
		requireDeleted(t, player)

		c.end(encoder, key.ID)
		awaitCloseNotify(t, encoder)
		waittest.Eventually(t, "the end at the origin", func() bool { return origin.Sessions() == 0 })

		if seen := fmt.Sprint(origin.Seen(http.MethodPost), origin.Seen(http.MethodDelete)); strings.Contains(seen, key.Secret) {
			t.Errorf("the origin got the secret: %s", seen)
		}
	}
}

func TestTerminatedEncoderRestartsICE(t *testing.T) {
	t.Parallel()

	p := peertest.Start(t, peertest.Options{Flags: []string{whipTerminate}})
	origin := rtctest.Start(t, rtctest.Config{Register: p.Register()})
	p.AwaitOrigins(t, 1)
	encoder := rtctest.Publish(t, rtctest.Dial{URL: "http://" + p.API + whip})
	player := playAt(t, origin)
	requireUnbroken(t, player, 20)

	encoder.Restart(t, encoder.Resource)
	before := len(player.Received())
	waittest.Eventually(t, "media after the restart", func() bool { return len(player.Received()) > before+200 })
}

func TestTerminatedEncoderOutlivesHotRestarts(t *testing.T) {
	t.Parallel()

	p := install(t, peertest.Options{Flags: []string{whipTerminate}})
	origins := startRTCOrigins(t, p.Peer, rtctest.Config{}, rtctest.Config{})
	encoder := rtctest.Publish(t, rtctest.Dial{URL: "http://" + p.API + whip})
	first, second := origins.split(t, p.Peer)
	player := playAt(t, first)
	requireUnbroken(t, player, 50)

	old := p.restart(t)
	requireUnbroken(t, player, 100)

	mustRun(t, p.Peer, "placement", "move", "live/cam", "-to", second.Server())
	requireUnbroken(t, playAt(t, second), 50)

	requireDeleted(t, encoder)
	awaitCloseNotify(t, encoder)
	requireGone(t, old)
}

func TestSessionInspectSaysWhyAnEncoderIsRelayed(t *testing.T) {
	t.Parallel()

	p := peertest.Start(t, peertest.Options{Flags: []string{whipTerminate}})
	origin := rtctest.Start(t, rtctest.Config{Register: p.Register()})
	p.AwaitOrigins(t, 1)

	encoder := rtctest.Publish(t, rtctest.Dial{URL: "http://" + p.API + whip + "&encrypt=false"})
	requireUnbroken(t, playAt(t, origin), 20)

	const want = "why relayed"
	if out := mustRun(t, p, "session", "inspect", encoderID(t, p), "-format", "short"); !strings.Contains(out, want) || !strings.Contains(out, "not encrypted") {
		t.Errorf("session inspect:\n%s", out)
	}
	requireDeleted(t, encoder)

	rtctest.Publish(t, rtctest.Dial{URL: "http://" + p.API + whip})
	if out := mustRun(t, p, "session", "inspect", encoderID(t, p), "-format", "short"); strings.Contains(out, want) {
		t.Errorf("session inspect of a terminated encoder:\n%s", out)
	}
}

func TestWHIPIsRelayedByDefault(t *testing.T) {
	t.Parallel()

	p := peertest.Start(t, peertest.Options{})
	origin := rtctest.Start(t, rtctest.Config{Register: p.Register()})
	p.AwaitOrigins(t, 1)
	rtctest.Publish(t, rtctest.Dial{URL: "http://" + p.API + whip})
	requireUnbroken(t, playAt(t, origin), 20)

	if out := mustRun(t, p, "session", "inspect", encoderID(t, p), "-format", "short"); !strings.Contains(out, "-whip-terminate is off") {
		t.Errorf("session inspect:\n%s", out)
	}
}

// A load balancer may send an encoder's UDP to another peer.
func TestEncodersThatNeverConnectEjectNoOrigin(t *testing.T) {
	t.Parallel()

	p := peertest.Start(t, peertest.Options{Flags: []string{whipTerminate}})
	origin := rtctest.Start(t, rtctest.Config{Register: p.Register()})
	p.AwaitOrigins(t, 1)

	nowhere := rtctest.MediaAt(p.RTC, "127.0.0.1:"+peertest.FreePort(t))
	for i := range 4 {
		rtctest.Publish(t, rtctest.Dial{URL: fmt.Sprint("http://", p.API, whip, i), Answer: nowhere})
	}

	waittest.Within(t, time.Minute, "the sessions end", func() bool { return p.Metric(t, "srsx_sessions", "whip") == 0 && origin.Sessions() == 0 })
	if regexp.MustCompile(`origin ejected.*no media came`).MatchString(p.Output()) {
		t.Errorf("the origin is blamed:\n%s", p.Output())
	}
	if !strings.Contains(p.Output(), "its UDP must reach the peer that got its offer") {
		t.Errorf("the log does not name the cause:\n%s", p.Output())
	}
}

package webrtc_test

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"

	"srsx/lb/group"
	"srsx/proxy/webrtc"
	"srsx/test/kit/rtctest"
	"srsx/test/kit/waittest"
)

const candidate = "m=audio 9 UDP/TLS/RTP/SAVPF 0\r\na=mid:0\r\na=candidate:1 1 udp 1 127.0.0.1 9 typ host\r\n"

func credentials(ufrag string) string {
	return "a=ice-ufrag:" + ufrag + "\r\na=ice-pwd:0123456789abcdef01234567\r\n"
}

// playOffer is complete enough for an edge.
const playOffer = offer + "a=fingerprint:sha-256 AB\r\na=recvonly\r\na=rtpmap:111 opus/48000/2\r\n"

// answerWithoutPatch has no ETag and closes the connection on PATCH, as SRS does.
func answerWithoutPatch(w http.ResponseWriter, r *http.Request) {
	switch r.Method {
	case http.MethodPost:
		w.Header().Set("Location", "/rtc/v1/whip/?action=delete&token=t&session=oooo:cccc")
		w.WriteHeader(http.StatusCreated)
		_, _ = io.WriteString(w, answer+"a=mid:0\r\na=setup:passive\r\na=fingerprint:sha-256 AB\r\na=sendonly\r\na=rtpmap:111 opus/48000/2\r\n")
	case http.MethodPatch:
		panic(http.ErrAbortHandler)
	default:
	}
}

// eachRole runs a test at a proxy and at an edge.
func eachRole(t *testing.T, test func(t *testing.T, s *fixture, o *origin)) {
	t.Helper()
	for _, role := range []string{"proxy", "edge"} {
		t.Run(role, func(t *testing.T) {
			o := startOrigin(t, "o")
			o.setScript(answerWithoutPatch)
			test(t, serve(t, func(c *webrtc.Config) {
				if role == "edge" {
					var err error
					c.Edge, err = webrtc.NewEdge(c.Opener)
					if err != nil {
						t.Fatal(err)
					}
				}
			}, o), o)
		})
	}
}

func TestPatchFollowsRFC9725(t *testing.T) {
	eachRole(t, func(t *testing.T, s *fixture, o *origin) {
		t.Helper()
		other := serve(t, func(c *webrtc.Config) {
			c.Group = group.New("other", "other")
			c.Group.Connect(group.Backend{
				Live: func() []group.Member { return []group.Member{s.group.Self()} },
				AskPeer: func(ctx context.Context, _ string, question []byte) ([]byte, error) {
					return s.group.AnswerWithin(ctx, question)
				},
			})
		}, o)
		created := s.call(t, http.MethodPost, whep+"&eip=192.0.2.8:9", playOffer).header
		location := created.Get("Location")
		tag := created.Get("ETag")
		patch := func(at *fixture, body, ifMatch string, want int, header ...string) reply {
			t.Helper()
			got := at.call(t, http.MethodPatch, location, body, append(header, "If-Match", ifMatch)...)
			if got.status != want {
				t.Errorf("PATCH with If-Match %s = %d %s; want %d", ifMatch, got.status, got.body, want)
			}
			return got
		}
		trickle := credentials("cccc") + candidate
		for _, at := range []*fixture{s, other, serve(t, nil, o)} {
			for ifMatch, want := range map[string]int{tag: 204, `"x", ` + tag: 204, "*": 204, `"*"`: 204, `"x"`: 412, "": 204} {
				patch(at, trickle, ifMatch, want)
			}
			patch(at, credentials("dddd"), "", 428)
			patch(at, candidate, "", 204)
			patch(at, "hello", tag, 400)
			patch(at, trickle, tag, 415, "Content-Type", "text/plain")
		}
		patch(other, credentials("dddd"), "*", 409)
		patch(s, "a=ice-ufrag:dddd\r\n", "*", 400)
		restarted := patch(s, credentials("dddd"), "*", 200)
		if !strings.Contains(restarted.body, "a=ice-pwd:") || !strings.Contains(restarted.body, " 192.0.2.8 9 ") {
			t.Errorf("restart = %s; want credentials and the requested candidate", restarted.body)
		}
		for _, at := range []*fixture{s, other} {
			patch(at, trickle, tag, 412)
			patch(at, credentials("dddd")+candidate, restarted.header.Get("ETag"), 204)
			patch(at, credentials("dddd")+candidate, "*", 204)
		}
		s.call(t, http.MethodDelete, location, "")
		patch(s, trickle, "*", 404)
	})
}

func TestTrickleSucceedsAtAnyOriginWithoutPatch(t *testing.T) {
	o := startOrigin(t, "o")
	s := serve(t, nil, o)
	location := s.call(t, http.MethodPost, whip, offer).header.Get("Location")
	o.setScript(answerWithoutPatch)
	for body, want := range map[string]int{credentials("cccc") + candidate: 204, credentials("dddd"): 422} {
		if got := s.call(t, http.MethodPatch, location, body); got.status != want {
			t.Errorf("PATCH %q = %d; want %d", body, got.status, want)
		}
	}
}

func TestPublisherRestartsICEAtSRS(t *testing.T) {
	t.Parallel()
	peer := serveEdge(t, rtctest.Start(t, rtctest.Config{}))
	publisher := rtctest.Publish(t, rtctest.Dial{URL: peer.url + whip})
	viewer := rtctest.Play(t, rtctest.Dial{URL: peer.url + whep})
	requireUnbroken(t, viewer, 10)
	for range 2 {
		publisher.Restart(t, publisher.Resource)
		before := len(viewer.Received())
		waittest.Eventually(t, "media after the restart", func() bool { return len(viewer.Received()) > before+60 })
	}
}

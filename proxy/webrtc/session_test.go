package webrtc_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/transport/hop"
	"srsx/proxy/webrtc"
	"srsx/test/kit/routertest"
	"srsx/test/kit/waittest"
)

const whip = "/rtc/v1/whip/?app=live&stream=cam&token=x%2By"

func withoutCandidates(text string) string {
	var rest strings.Builder
	for line := range strings.Lines(text) {
		if !strings.HasPrefix(line, "a=candidate:") {
			rest.WriteString(line)
		}
	}
	return rest.String()
}

func TestOfferGoesToTheOriginAndItsAnswerComesBack(t *testing.T) {
	for _, c := range []struct {
		target  string
		publish bool
	}{
		{whip, true},
		{"/rtc/v1/whep/?app=live&stream=cam&token=x%2By", false},
		{"/rtc/v1/whip-play/?app=live&stream=cam&token=x%2By", false},
	} {
		o := startOrigin(t, "o")
		s := serve(t, nil, o)
		got := s.call(t, http.MethodPost, c.target, offer, "Content-Type", "application/sdp", "Authorization", "Bearer secret",
			"X-Forwarded-For", "192.0.2.44")
		if got.status != http.StatusCreated || withoutCandidates(got.body) != withoutCandidates(answer) {
			t.Errorf("%s: %d\n%s\nwant the origin's answer but for candidates", c.target, got.status, got.body)
		}
		for _, want := range []string{" 203.0.113.9 18000 typ host", " 2001:db8::9 18000 typ host", "tcptype passive"} {
			if !strings.Contains(got.body, want) {
				t.Errorf("%s: no candidate has %q:\n%s", c.target, want, got.body)
			}
		}
		if strings.Contains(got.body, "10.9.8.7") {
			t.Errorf("%s: the origin's address is in the answer", c.target)
		}
		if got.header.Get("ETag") != `"e1"` || !strings.Contains(got.header.Get("Link"), "stun.example.com") ||
			got.header.Get("Access-Control-Allow-Origin") != "*" || !strings.Contains(got.header.Get("Access-Control-Expose-Headers"), "Location") {
			t.Errorf("%s: header = %v; want the origin's ETag and Link, and CORS", c.target, got.header)
		}
		seen := o.last(t)
		if !strings.HasPrefix(seen.uri, strings.Replace(c.target, "whip-play", "whep", 1)+"&ice-ufrag=") || !strings.Contains(seen.uri, "&ice-pwd=") {
			t.Errorf("the origin was asked for %s; want %s and credentials", seen.uri, c.target)
		}
		if strings.Contains(seen.body, "198.51.100.7") || !strings.Contains(seen.body, "a=ice-ufrag:cccc") {
			t.Errorf("the origin got the offer\n%s\nwant it without the client's addresses", seen.body)
		}
		h := seen.header
		if h.Get("Authorization") != "Bearer secret" || !strings.HasPrefix(h.Get("X-Forwarded-For"), "192.0.2.44") ||
			!strings.Contains(h.Get(hop.Header), "this-peer") {
			t.Errorf("the origin got the header %v; want the token, the client and the mark of this peer", h)
		}
		if p, _, placed := s.Balancer.Lookup(lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"}); !placed || p.Publishing != c.publish {
			t.Errorf("%s: placement %+v, %t; want it, publishing %t", c.target, p, placed, c.publish)
		}
	}
}

func TestResourceWorksAtAnyPeer(t *testing.T) {
	o := startOrigin(t, "o")
	first := serve(t, nil, o)
	second := serve(t, nil, o)
	location := first.call(t, http.MethodPost, whip, offer).header.Get("Location")
	const own = "/rtc/v1/whip/?action=delete&token=t&session=s1"
	if !strings.HasPrefix(location, own+"&srsx=") {
		t.Fatalf("Location = %s; want the origin's and a hint", location)
	}
	const fragment = "a=ice-ufrag:cccc\r\na=candidate:1 1 udp 1 198.51.100.7 5000 typ host\r\n"
	if got := second.call(t, http.MethodPatch, location, fragment, "If-Match", `"e1"`); got.status != http.StatusNoContent {
		t.Errorf("PATCH at another peer = %d", got.status)
	}
	if seen := o.last(t); seen.method != http.MethodPatch || seen.uri != own || seen.header.Get("If-Match") != `"e1"` || strings.Contains(seen.body, "198.51.100.7") {
		t.Errorf("the origin saw %+v; want its own resource, the ETag and no address of the client", seen)
	}
	if got := second.call(t, http.MethodDelete, location, ""); got.status != http.StatusOK {
		t.Errorf("DELETE at another peer = %d", got.status)
	}
	if seen := o.last(t); seen.method != http.MethodDelete || seen.uri != own {
		t.Errorf("the origin saw %s %s; want DELETE %s", seen.method, seen.uri, own)
	}
	// Only the first peer holds the session.
	if got := first.call(t, http.MethodDelete, location, ""); got.status != http.StatusOK || first.Sessions() != 0 {
		t.Errorf("DELETE where it was signalled = %d, %d sessions left", got.status, first.Sessions())
	}
}

func TestResourceSaysThatItsPublisherWasKicked(t *testing.T) {
	for cause, want := range map[error]int{proxy.ErrKicked: http.StatusGone, proxy.ErrRevoked: http.StatusGone, proxy.ErrMoved: http.StatusNoContent} {
		o := startOrigin(t, "o")
		s := serve(t, nil, o)
		location := s.call(t, http.MethodPost, whip, offer).header.Get("Location")

		s.Router.End(s.Router.Sessions()[0].ID, cause)
		waittest.Eventually(t, "the session ends", func() bool { return s.Sessions() == 0 && o.last(t).method == http.MethodDelete })

		got := s.call(t, http.MethodGet, location, "").status
		if got != want {
			t.Errorf("GET after %q = %d; want %d", cause, got, want)
		}
	}
}

// Each peer on the way to the origin has a hint of its own.
func TestResourceWorksThroughTwoPeers(t *testing.T) {
	o := startOrigin(t, "o")
	inner := serve(t, nil, o)
	addr := strings.TrimPrefix(inner.url, "http://")
	between := &origin{Origin: routertest.StaticOrigin("inner", addr, "")}
	between.Endpoints.API = []string{addr}
	between.Endpoints.RTC = []string{"udp://" + addr}
	outer := serve(t, func(c *webrtc.Config) { c.NodeID = "outer" }, between)
	location := outer.call(t, http.MethodPost, whip, offer).header.Get("Location")
	if got := outer.call(t, http.MethodDelete, location, ""); got.status != http.StatusOK {
		t.Errorf("DELETE %s = %d", location, got.status)
	}
	if seen := o.last(t); seen.method != http.MethodDelete || seen.uri != "/rtc/v1/whip/?action=delete&token=t&session=s1" {
		t.Errorf("the origin saw %s %s; want DELETE of its own resource", seen.method, seen.uri)
	}
}

func TestInvalidHintEndsNoSession(t *testing.T) {
	o := startOrigin(t, "o")
	s := serve(t, nil, o)
	location := s.call(t, http.MethodPost, whip, offer).header.Get("Location")
	otherCluster := serve(t, func(c *webrtc.Config) { c.Secret = func() webrtc.Secret { return webrtc.Secret{8} } }, o)
	before := o.requests()
	path, hint, _ := strings.Cut(location, "&srsx=")
	flipped := []byte(hint)
	flipped[len(flipped)/2] ^= 1
	for what, got := range map[string]reply{
		"a hint of another key":  otherCluster.call(t, http.MethodDelete, location, ""),
		"a hint that is forged":  s.call(t, http.MethodDelete, path+"&srsx="+string(flipped), ""),
		"another session's hint": s.call(t, http.MethodDelete, strings.Replace(path, "s1", "s2", 1)+"&srsx="+hint, ""),
		"a hint that is cut off": s.call(t, http.MethodDelete, path+"&srsx="+hint[:10], ""),
		"no base64":              s.call(t, http.MethodDelete, path+"&srsx=%00%ff", ""),
		"an oversized hint":      s.call(t, http.MethodDelete, path+"&srsx="+strings.Repeat("A", 5000), ""),
	} {
		if got.status != http.StatusNotFound {
			t.Errorf("DELETE with %s = %d; want 404", what, got.status)
		}
	}
	if got := s.call(t, http.MethodPost, location, offer); got.status != http.StatusMethodNotAllowed || got.header.Get("Allow") == "" {
		t.Errorf("POST to a resource = %d; want 405", got.status)
	}
	if after := o.requests(); after != before || s.Sessions() != 1 {
		t.Errorf("%d requests reached the origin, %d sessions; want 0 and 1", after-before, s.Sessions())
	}
}

func TestPreflightIsAnsweredHere(t *testing.T) {
	o := startOrigin(t, "o")
	s := serve(t, nil, o)
	got := s.call(t, http.MethodOptions, whip, "", "Origin", "https://page.example.com", "Access-Control-Request-Headers", "authorization, content-type")
	h := got.header
	if got.status != http.StatusOK || h.Get("Access-Control-Allow-Headers") != "authorization, content-type" ||
		!strings.Contains(h.Get("Access-Control-Allow-Methods"), "PATCH") || o.requests() != 0 {
		t.Errorf("preflight = %d %v, %d requests at the origin", got.status, h, o.requests())
	}
}

func TestJSONAPIPreservesOtherFields(t *testing.T) {
	o := startOrigin(t, "o")
	o.setScript(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(map[string]any{"code": 0, "server": "vid-1", "sessionid": "s:1", "sdp": answer, "own": []int{1}})
	})
	s := serve(t, nil, o)
	asked, err := json.Marshal(map[string]any{"api": "x", "streamurl": "webrtc://any.example.com/live/cam?token=t", "sdp": offer, "tid": "7"})
	if err != nil {
		t.Fatal(err)
	}
	got := s.call(t, http.MethodPost, "/rtc/v1/play/", string(asked), "X-Forwarded-For", "192.0.2.44")
	var decoded struct {
		Code                   int
		Server, SessionID, SDP string
		Own                    []int
	}
	if err := json.Unmarshal([]byte(got.body), &decoded); err != nil || decoded.Server != "vid-1" || decoded.SessionID != "s:1" || len(decoded.Own) != 1 {
		t.Errorf("answer = %s, %v; want the origin's envelope", got.body, err)
	}
	if !strings.Contains(decoded.SDP, "203.0.113.9") || strings.Contains(decoded.SDP, "10.9.8.7") {
		t.Errorf("answer's sdp = %s; want this peer's candidates", decoded.SDP)
	}
	var sent map[string]string
	seen := o.last(t)
	if err := json.Unmarshal([]byte(seen.body), &sent); err != nil || sent["clientip"] != "192.0.2.44" || sent["tid"] != "7" || strings.Contains(sent["sdp"], "198.51.100.7") {
		t.Errorf("the origin got %s, %v; want clientip, all other fields, and no candidates", seen.body, err)
	}
	// The origin refuses inside the JSON body. The session must end.
	o.setScript(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"code":400,"server":"vid-1"}`)
	})
	sessions := s.Sessions()
	got = s.call(t, http.MethodPost, "/rtc/v1/publish/", strings.Replace(string(asked), "cam", "other", 1))
	if got.body != `{"code":400,"server":"vid-1"}` || s.Sessions() != sessions {
		t.Errorf("a refusal came as %s, with %d sessions more", got.body, s.Sessions()-sessions)
	}
}

func TestOtherOriginsHaveTheirOwnPaths(t *testing.T) {
	o := startOrigin(t, "o")
	s := serve(t, func(c *webrtc.Config) {
		c.PathsOf = func(lb.Origin) webrtc.Paths {
			return webrtc.Paths{WHIP: "/{app}/{stream}/whip", WHEP: "/play/{vhost}/{app}/{stream}"}
		}
	}, o)
	for target, want := range map[string]string{
		whip:                           "/live/cam/whip?app=live&stream=cam&token=x%2By",
		"/live/two/whip?token=x%2By":   "/live/two/whip?token=x%2By",
		"/live/t%C3%A9/whep?ice-pwd=x": "/play/__defaultVhost__/live/t%C3%A9",
	} {
		if got := s.call(t, http.MethodPost, target, offer); got.status != http.StatusCreated {
			t.Errorf("POST %s = %d %s", target, got.status, got.body)
		}
		if seen := o.last(t); seen.uri != want {
			t.Errorf("POST %s came as %s; want %s", target, seen.uri, want)
		}
	}
}

func TestClientIPFromBehindAProxyIsReplaced(t *testing.T) {
	o := startOrigin(t, "o")
	asked := fmt.Sprintf(`{"streamurl": "webrtc://h/live/cam", "sdp": %q, "clientip": "203.0.113.5"}`, offer)
	serve(t, nil, o).call(t, http.MethodPost, "/rtc/v1/play/", asked, "X-Forwarded-For", "192.0.2.44")
	if got := o.last(t).body; !strings.Contains(got, `"clientip":"192.0.2.44"`) {
		t.Errorf("the origin got %s", got)
	}
}

package webrtc_test

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"srsx/proxy"
	"srsx/proxy/session/sessions"
	"srsx/proxy/webrtc"
)

func TestNamesReachSRSAsWritten(t *testing.T) {
	for _, c := range []struct{ target, stream, atOrigin string }{
		{"/rtc/v1/whep?app=tv", "tv/livestream", "/rtc/v1/whep/?app=tv&stream=livestream"},
		{"/rtc/v1/whep/?stream=dam.flv", "live/dam", "stream=dam.flv"},
		{"/rtc/v1/whep/?app=live/room&stream=a+b%20c", "live/room/a+b%20c", "app=live/room&stream=a+b%20c"},
		{"/live/room/a:b@c'd+e/whep", "live/room/a:b@c'd+e", "app=live/room&stream=a:b@c'd+e"},
		{"/live/a,b/whep", "live/a%2Cb", "stream=a%2Cb"},
		{"/rtc/v1/whip/?stream=a&action=play&stream=b&x=y=stream=c", "live/c", "/rtc/v1/whep/?app=live&stream=c"},
		{"/live/cam/whep?stream=other&action=publish", "live/cam", "/rtc/v1/whep/?app=live&stream=cam"},
		{"/live/a&stream=b/whep", "live/a%26stream%3Db", "stream=a%26stream%3Db"},
		{whep + "&codec=hevc", "live/cam", "codec=hevc"},
		{whep + "&encrypt=false", "live/cam", "encrypt=false&ice-ufrag="},
		{whep + "&vhost=unlisted.example", "live/cam", "unlisted.example"},
	} {
		eachRole(t, func(t *testing.T, s *fixture, o *origin) {
			t.Helper()
			if got := s.call(t, http.MethodPost, c.target, playOffer); got.status != http.StatusCreated {
				t.Fatalf("%s = %d %s", c.target, got.status, got.body)
			}
			if seen := o.first(); !strings.Contains(seen.host+seen.uri, c.atOrigin) {
				t.Errorf("%s reached the origin as %s; want %s", c.target, seen.host+seen.uri, c.atOrigin)
			}
			all := s.Router.Sessions()
			if !slices.ContainsFunc(all, func(i sessions.Info) bool { return i.Stream.App+"/"+i.Stream.Name == c.stream }) {
				t.Errorf("%s has the sessions %v; want %s", c.target, all, c.stream)
			}
		})
	}
}

func TestOriginGetsTheStreamThatWasAdmitted(t *testing.T) {
	o := startOrigin(t, "o")
	s := serve(t, nil, o)

	s.call(t, http.MethodPost, "/live/cam/whep?x=y=stream=room&u=://h/rtc/v1/whip/&Action=publish", playOffer)
	want := "/rtc/v1/whep/?app=live&stream=cam&x=y%3Dstream%3Droom&u=:%2F%2Fh%2Frtc%2Fv1%2Fwhip%2F&ice-ufrag="
	if got := o.last(t).uri; !strings.HasPrefix(got, want) {
		t.Errorf("the origin was asked for %s; want %s", got, want)
	}

	s.call(t, http.MethodPost, "/rtc/v1/play/", fmt.Sprintf(`{"streamurl":"webrtc://h/live/cam?x=/room","StreamURL":"/paid/room","sdp":%q}`, playOffer))
	if got := o.last(t).body; !strings.Contains(got, `"webrtc://h/live/cam?x=%2Froom"`) || strings.Contains(got, "paid") {
		t.Errorf("the origin got %s; want only the admitted stream", got)
	}
}

func TestRequestedCandidateComesFirst(t *testing.T) {
	first := regexp.MustCompile(`udp \d+ (\S+ \d+) typ`)
	eachRole(t, func(t *testing.T, s *fixture, _ *origin) {
		t.Helper()
		for query, want := range map[string]string{
			"eip=192.0.2.8":         "192.0.2.8 18000",
			"candidate=192.0.2.8:9": "192.0.2.8 9",
			"eip=[2001:db8::8]:9":   "2001:db8::8 9",
			"eip=a%0D%0Ab":          "203.0.113.9 18000",
		} {
			got := s.call(t, http.MethodPost, whep+"&"+query, playOffer).body
			if found := first.FindStringSubmatch(got); found == nil || found[1] != want || !strings.Contains(got, "203.0.113.9") {
				t.Errorf("%s: %s; want %s, then the peer's own", query, got, want)
			}
		}
	})
}

func TestOriginDecidesOnCredentials(t *testing.T) {
	const allowed = "https://app.example"
	eachRole(t, func(t *testing.T, s *fixture, o *origin) {
		t.Helper()
		o.setScript(func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Origin") == allowed {
				w.Header().Set("Access-Control-Allow-Origin", allowed)
				w.Header().Set("Access-Control-Allow-Credentials", "true")
				w.Header().Set("Access-Control-Expose-Headers", "X-Own")
			}
			answerWithoutPatch(w, r)
		})
		for site, want := range map[string]string{allowed: allowed + " true", "https://other.example": "* "} {
			preflight := s.call(t, http.MethodOptions, whep, "", "Origin", site, "Access-Control-Request-Method", "POST")
			created := s.call(t, http.MethodPost, whep, playOffer, "Origin", site)
			patched := s.call(t, http.MethodPatch, created.header.Get("Location"), candidate, "Origin", site)
			for _, got := range []reply{preflight, created, patched} {
				h := got.header
				if h.Get("Access-Control-Allow-Origin")+" "+h.Get("Access-Control-Allow-Credentials") != want ||
					!strings.Contains(h.Get("Access-Control-Expose-Headers"), "Location") {
					t.Errorf("%s: %d %v; want %s", site, got.status, h, want)
				}
			}
		}
	})
}

func TestRefusalByClosingIsNotRepeated(t *testing.T) {
	eachRole(t, func(t *testing.T, s *fixture, o *origin) {
		t.Helper()
		o.setScript(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })

		want := 1
		if strings.HasSuffix(t.Name(), "/edge") { // once for all viewers, and once for this one
			want = 2
		}

		if got := s.call(t, http.MethodPost, whep, playOffer); !strings.Contains(got.body, "origin refused") || o.requests() != want {
			t.Errorf("%d %s after %d requests; want a refusal after %d", got.status, got.body, o.requests(), want)
		}
	})
}

// refusingOpener reports each request.
type refusingOpener chan proxy.Request

func (c refusingOpener) Open(_ context.Context, r proxy.Request) (proxy.Session, error) {
	c <- r
	return nil, proxy.ErrForbidden
}

func TestAdmissionSeesOffersOnly(t *testing.T) {
	o := startOrigin(t, "o")
	asked := make(refusingOpener, 4)
	s := serve(t, func(c *webrtc.Config) { c.Opener = asked }, o)
	s.call(t, http.MethodPost, "/live/a,b/whip", offer, "Authorization", "bearer key")
	if r := <-asked; r.Bearer != "key" || r.Stream.Name != "a%2Cb" {
		t.Errorf("request = %+v; want the token, and the name that SRS gets", r)
	}
	s.call(t, http.MethodPost, "/rtc/v1/play", fmt.Sprintf(`{"streamurl":"webrtc://h:1985/live/cam?k=v","sdp":%q}`, offer))
	if r := <-asked; r.TcURL != "webrtc://h:1985/live" {
		t.Errorf("tcUrl = %q", r.TcURL)
	}
	location := serve(t, nil, o).call(t, http.MethodPost, whip, offer).header.Get("Location")
	for method, want := range map[string]int{http.MethodPatch: 204, http.MethodDelete: 200} {
		if got := s.call(t, method, location, candidate); got.status != want {
			t.Errorf("%s of an admitted client = %d", method, got.status)
		}
	}
}

func TestEdgeAnswersEveryOfferThatSRSAnswers(t *testing.T) {
	eachRole(t, func(t *testing.T, s *fixture, _ *origin) {
		t.Helper()
		const video = "a=rtpmap:96 VP8/90000\r\n"
		got := s.call(t, http.MethodPost, whep, playOffer+"m=video 9 UDP/TLS/RTP/SAVPF 96\r\na=mid:1\r\n"+video)
		if got.status != http.StatusCreated || strings.Contains(got.body, "m=video") != strings.Contains(got.body, video) {
			t.Errorf("a stream without video: %s; want an rtpmap for each payload type", got.body)
		}
		got = s.call(t, http.MethodPost, whep, playOffer+"a=setup:passive\r\n")
		if !strings.Contains(got.body, "o=SRS") {
			t.Errorf("a passive client got %s; want the origin's answer", got.body)
		}
	})
}

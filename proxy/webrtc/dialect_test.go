package webrtc_test

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"srsx/lb"
	"srsx/proxy/origin/advice"
	"srsx/proxy/origin/kind"
	"srsx/proxy/origin/mediamtx"
	"srsx/proxy/origin/srs"
	"srsx/proxy/webrtc"
	"srsx/test/kit/waittest"
)

// speaking is a fleet whose origins have one dialect.
type speaking kind.Dialect

func (s speaking) Fleet() kind.Fleet {
	return kind.Fleet{Known: kind.Dialect(s), Possible: kind.Dialect(s)}
}

func (s speaking) Of(lb.Origin) kind.Profile {
	return kind.Profile{Known: true, Dialect: kind.Dialect(s)}
}
func (s speaking) Await(_ context.Context, o lb.Origin) kind.Profile { return s.Of(o) }

func (s speaking) configure(c *webrtc.Config) {
	c.Profiles = s
	c.VHosts = c.VHosts.WithDialects(s)
}

func TestPathsFollowTheKindOfTheOrigin(t *testing.T) {
	mtx := speaking(mediamtx.Kind{}.Dialect(kind.Identity{}))
	for _, c := range []struct {
		dialect      speaking
		target, want string
	}{
		{mtx, "/cam/whip", "/cam/whip"},
		{mtx, "/live/cam/whep?x=1", "/live/cam/whep?x=1"},
		{mtx, "/rtc/v1/whep/?app=a&stream=b", "/a/b/whep"},
		{speaking{OnePartPaths: true}, "/cam/whep", "/cam/whep"}, // a peer in front of MediaMTX
		{speaking{}, "/cam/whip", "/rtc/v1/whip/?app=live&stream=cam&"},
	} {
		o := startOrigin(t, "o")
		got := serve(t, c.dialect.configure, o).call(t, http.MethodPost, c.target, offer)
		if got.status != http.StatusCreated || !strings.HasPrefix(o.last(t).uri, c.want) {
			t.Errorf("%s = %d, and %s at the origin; want %s", c.target, got.status, o.last(t).uri, c.want)
		}
	}
}

func TestAnSRSWithoutWHEPGetsItsJSONAPI(t *testing.T) {
	for target, want := range map[string]string{
		"/rtc/v1/whep/?app=live&stream=cam&token=a/b": "/rtc/v1/play/ /live/cam?token=a%2Fb",
		"/live/cam/whip": "/rtc/v1/publish/ /live/cam",
	} {
		o := startOrigin(t, "o")
		o.setScript(func(w http.ResponseWriter, _ *http.Request) {
			_ = json.NewEncoder(w).Encode(map[string]any{"code": 0, "sdp": answer})
		})
		s := serve(t, speaking{JSONOnly: true}.configure, o)
		got := s.call(t, http.MethodPost, target, offer)
		if got.status != http.StatusCreated || got.header.Get("Content-Type") != "application/sdp" || !strings.Contains(got.body, "203.0.113.9") {
			t.Fatalf("%s = %d %v %s; want an answer with the peer's candidates", target, got.status, got.header, got.body)
		}
		seen := o.last(t)
		var sent struct{ StreamURL string }
		_ = json.Unmarshal([]byte(seen.body), &sent)
		path, _, _ := strings.Cut(seen.uri, "?")
		if call := path + " " + strings.TrimPrefix(sent.StreamURL, "webrtc://"+seen.host); call != want {
			t.Errorf("%s reached the origin as %s; want %s", target, call, want)
		}
		if deleted := s.call(t, http.MethodDelete, got.header.Get("Location"), ""); deleted.status != http.StatusOK || o.requests() != 1 {
			t.Errorf("DELETE = %d after %d requests to the origin; want 200 from the peer", deleted.status, o.requests())
		}
		waittest.Eventually(t, "the session has ended", func() bool { return len(s.Router.Sessions()) == 0 })
	}
}

func TestAKickShowsTheOriginsToken(t *testing.T) {
	o := startOrigin(t, "o")
	s := serve(t, func(c *webrtc.Config) { c.Credentials = func(lb.Origin) kind.Credentials { return "bearer=own" } }, o)
	s.call(t, http.MethodPost, whep, offer, "Authorization", "Bearer client")
	if got := o.last(t).header.Get("Authorization"); got != "Bearer client" {
		t.Errorf("the offer has %q; want the client's token", got)
	}
	s.Router.Kick(s.Router.Sessions()[0].ID)
	waittest.Eventually(t, "the origin gets DELETE", func() bool { return o.last(t).method == http.MethodDelete })
	if got := o.last(t).header.Get("Authorization"); got != "Bearer own" {
		t.Errorf("DELETE has %q; want the configured token", got)
	}
}

// everyStreamAt is a state in which one origin has all streams.
type everyStreamAt struct{ origin lb.Origin }

func (e everyStreamAt) Lookup(lb.Stream) (lb.Placement, lb.Origin, bool) {
	return lb.Placement{Origin: e.origin.ID, Publishing: true}, e.origin, true
}

func (e everyStreamAt) Origin(lb.OriginID) (lb.OriginStatus, bool) {
	return lb.OriginStatus{Origin: e.origin}, true
}

func (everyStreamAt) History(lb.Stream) []lb.Event { return nil }

func TestARefusedPlayerLearnsTheSetting(t *testing.T) {
	for status, refuse := range map[int]http.HandlerFunc{
		http.StatusBadGateway:          func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
		http.StatusInternalServerError: func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) },
	} {
		o := startOrigin(t, "o")
		o.setScript(refuse)
		adviser := advice.New(speaking(srs.Kind{}.Dialect(kind.Identity{})), everyStreamAt{o.Origin})
		s := serve(t, func(c *webrtc.Config) { c.Adviser = adviser }, o)
		if got := s.call(t, http.MethodPost, "/live/cam/whep", offer); got.status != status || !strings.Contains(got.body, "rtmp_to_rtc on") {
			t.Errorf("WHEP = %d %s; want %d and the setting", got.status, got.body, status)
		}
		o.setScript(answerLikeSRS)
		for _, c := range []struct {
			target string
			lacks  int
		}{{"/live/other/whep", 1}, {"/live/cam/whep", 0}} {
			s.call(t, http.MethodPost, c.target, offer)
			if got := adviser.Lacks(); len(got) != c.lacks {
				t.Errorf("after %s has played: %v; want %d", c.target, got, c.lacks)
			}
		}
	}
}

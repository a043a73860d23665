package player_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"testing"

	"srsx/lb"
	"srsx/lb/local"
	"srsx/proxy/admin/client"
	"srsx/proxy/inet"
	"srsx/proxy/web/player"
)

func TestListHasOnlyLiveStreamsAndSaysWhenCut(t *testing.T) {
	b := local.New(local.Config{Peer: "peer1", Probe: func(context.Context, lb.Origin) error { return nil }})
	t.Cleanup(func() { _ = b.Close() })
	origin := lb.Origin{ID: "a", Weight: lb.DefaultWeight, Static: true, Endpoints: lb.Endpoints{RTMP: []string{"127.0.0.1:1"}}}
	if err := b.Register(t.Context(), lb.Registration{Origin: origin}); err != nil {
		t.Fatal(err)
	}
	published := map[string]bool{"直播": true, url.PathEscape("直到"): true, "awaited": false, "pulled": false}
	for i := range 101 {
		published[fmt.Sprintf("cam%03d", i)] = true
	}
	for name, publish := range published {
		if _, err := b.Acquire(t.Context(), lb.Want{Stream: lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: name}, Publish: publish}); err != nil {
			t.Fatal(err)
		}
	}
	all, _ := inet.ParseNetworks("0.0.0.0/0")
	page := player.Page{
		Balancer: b, ListTo: all, Ports: player.Ports{Hosts: map[string]netip.Addr{"rtmp": netip.MustParseAddr("10.0.0.7")}},
		Pulls: func() []client.Pull { return []client.Pull{{Stream: lb.DefaultVHost + "/live/pulled", Buffer: 1}} },
	}
	for prefix, want := range map[string]int{"": 100, "live/cam0": 100, "live/直": 2, "live/awaited": 0, "live/pulled": 1} {
		w := httptest.NewRecorder()
		page.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/player.json?prefix="+url.QueryEscape(prefix), http.NoBody))
		body := w.Body.String()
		if n, cut := strings.Count(body, `"stream":`), strings.Contains(body, `"more":true`); n != want || cut != (prefix == "") {
			t.Errorf("prefix %q: %d streams, cut %t; want %d", prefix, n, cut, want)
		}
		if strings.Contains(body, "10.0.0.7") {
			t.Error("the public port shows a listener's address")
		}
	}
}

func TestCameraIsOfferedWhereAnOriginMayTakeIt(t *testing.T) {
	for name, c := range map[string]struct {
		origin lb.Origin
		want   bool
	}{
		"only RTMP":          {lb.Origin{Static: true}, false},
		"WebRTC":             {lb.Origin{Static: true, Endpoints: lb.Endpoints{RTC: []string{"127.0.0.1:2"}}}, true},
		"SRS without WebRTC": {lb.Origin{}, true},
	} {
		b := local.New(local.Config{Peer: "peer1", Probe: func(context.Context, lb.Origin) error { return nil }})
		t.Cleanup(func() { _ = b.Close() })

		c.origin.ID = "a"
		c.origin.Endpoints.RTMP = []string{"127.0.0.1:1"}
		err := b.Register(t.Context(), lb.Registration{Origin: c.origin})
		if err != nil {
			t.Fatal(err)
		}

		w := httptest.NewRecorder()
		page := player.Page{Balancer: b}
		page.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/player.json", http.NoBody))

		if strings.Contains(w.Body.String(), `"no_camera":false`) != c.want {
			t.Errorf("%s: %s; want an offer: %t", name, w.Body, c.want)
		}
	}
}

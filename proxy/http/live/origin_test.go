package live

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/session/routing"
	"srsx/proxy/transport/http1"
	"srsx/test/kit/routertest"
)

// Neither SRS's refusal nor its wait for a publisher is a failure of the origin.
func TestHealthyOriginMayRefuseOrWait(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]error{"refused": proxy.ErrRefused, "caf%C3%A9": nil} {
		var asked atomic.Int32
		checks := make(chan struct{}, 100)
		origin := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/api/v1/versions" {
				checks <- struct{}{}
				return
			}
			asked.Add(1)
			if r.Host+r.RequestURI != "v.example/live/caf%C3%A9.ts" {
				panic(http.ErrAbortHandler)
			}
			for range 3 { // longer than the timeout
				select {
				case <-checks:
				case <-r.Context().Done():
				}
			}
		}))
		t.Cleanup(origin.Close)
		f := routertest.New(t, routing.Config{}, routertest.StaticOrigin("o", origin.Listener.Addr().String(), origin.Listener.Addr().String()))
		stream := lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: name}
		session, err := f.Router.Open(t.Context(), proxy.Request{Stream: stream, Protocol: lb.HTTP})
		if err != nil {
			t.Fatal(err)
		}
		ask := edge.Request{Stream: stream, Upstream: lb.Stream{VHost: "v.example", App: "live", Name: name}}
		client := &http1.Client{Timeout: 4 * time.Second}
		_, err = Source{Client: client}.Open(session.Context(), session, ask)
		if !errors.Is(err, want) || asked.Load() != 1 || len(f.Router.Ejected()) > 0 {
			t.Errorf("%s: %v after %d requests, ejected %v; want %v after one", name, err, asked.Load(), f.Router.Ejected(), want)
		}
		session.End(nil)
		client.CloseIdle()
	}
}

func TestBrowserGetsOnlyTheTracksOfTheFLVHeader(t *testing.T) {
	for agent, getsSound := range map[string]bool{"Mozilla/5.0": false, "Lavf/59": true} {
		format, header := beginFLV(edge.Unframed, agent)(edge.Video)
		sound := format.Append(nil, edge.Message{Type: 8})
		picture := format.Append(nil, edge.Message{Type: 9})
		if header[4] != 1 || picture == nil || (sound != nil) != getsSound {
			t.Errorf("%s: flags %d, picture %x, sound %x", agent, header[4], picture, sound)
		}
	}
}

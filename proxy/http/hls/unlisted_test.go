package hls_test

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/http/httpstream"
	"srsx/proxy/inet"
	"srsx/proxy/session/routing"
	"srsx/proxy/transport/hop"
	"srsx/test/kit/httpporttest"
	"srsx/test/kit/origintest"
)

var never time.Time

func startStores(t *testing.T) []*store {
	t.Helper()
	return []*store{startStore(t), startStore(t), startStore(t), startStore(t)}
}

func requestsAt(stores []*store) (n int) {
	for _, s := range stores {
		n += len(s.Seen("http"))
	}
	return n
}

func TestRecordingsComeFromTheOriginThatHasThem(t *testing.T) {
	t.Parallel()
	inEachRole(t, startStores, nil, func(t *testing.T, p, inner *httpporttest.Peer, stores []*store) {
		t.Helper()
		publishAt(t, inner, "again", stores[0])
		for _, form := range []string{
			"/live/cam.170000000000%d.mp4", "/live/cam.170000000000%d.flv", "/live/again.170000000000%d.mp4",
			"/live/cam/2026/12/24/20.15.00.00%d.flv", "/live/show%d.mp4",
		} {
			for i, s := range stores {
				file := fmt.Sprintf(form, i)
				s.put(file, "0123"+file)
				p.RequireBody(t, file, "0123"+file)
				before := requestsAt(stores)
				response, part := p.Do(t, http.MethodGet, file, "Range", "bytes=1-2")
				if response.StatusCode != http.StatusPartialContent || part != "12" {
					t.Errorf("range of %s: status %d, %q", file, response.StatusCode, part)
				}
				if n := requestsAt(stores) - before; n > 1 {
					t.Errorf("the range of %s caused %d requests; want no further search", file, n)
				}
			}
		}
	})
}

func TestGuessedRecordingsReachOneOrigin(t *testing.T) {
	t.Parallel()
	inEachRole(t, startStores, nil, func(t *testing.T, p, inner *httpporttest.Peer, stores []*store) {
		t.Helper()
		const guesses, guessers = 200, 20
		publishAt(t, inner, "cam", stores[2])
		err := inner.Balancer.Disown(t.Context(), stores[2].id(), live("cam"))
		if err == nil {
			err = inner.Balancer.Move(t.Context(), live("cam"), stores[1].id())
		}
		if err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		var guessing sync.WaitGroup
		for g := range guessers {
			guessing.Go(func() {
				for i := range guesses / guessers {
					file := fmt.Sprintf("/live/cam%s.17000000%03d%02d.mp4", strings.Repeat("x", i), g, i)
					if response, _, err := p.Try(t, http.MethodGet, file); err != nil || response.StatusCode != http.StatusNotFound {
						t.Errorf("%s: status %d, %v", file, response.StatusCode, err)
					}
				}
			})
		}
		guessing.Wait()
		searches := 10 + int(time.Since(began)/time.Second)
		if n := requestsAt(stores); n > guesses+searches*(len(stores)-1) {
			t.Errorf("%d guesses caused %d requests in %s", guesses, n, time.Since(began))
		}
		stores[2].put("/live/cam.1800000000000.mp4", "real") // the peer remembers where the stream was
		p.RequireBody(t, "/live/cam.1800000000000.mp4", "real")
	})
}

// ruled has a router with rules decide on the sessions that a peer opens.
type ruled struct {
	proxy.Opener

	gate *routing.Router
}

func (r ruled) Open(ctx context.Context, req proxy.Request) (proxy.Session, error) {
	asked := req
	asked.Slot = nil // that is for the limits of the peer's own router

	_, err := r.gate.Gate.Authorize(ctx, asked)
	if err != nil {
		return nil, err
	}
	return r.Opener.Open(ctx, req)
}

// guardedBy makes a peer apply play rules.
func guardedBy(rules ...access.Rule) func(*httpstream.Config) {
	return func(c *httpstream.Config) {
		guard := access.New(access.Config{Play: rules}, access.Peers{})
		balancer, _ := c.Finder.(lb.Balancer)
		gate := routing.New(balancer, routing.Config{Access: guard})

		c.Opener = ruled{c.Opener, gate}
		c.Authorize = gate.Gate.Authorize
		c.Rules = guard
		c.Audience = gate.Gate.Audience
		c.Guarded = func() bool { return true }
	}
}

func keyFor(pattern, key string) access.Rule {
	return access.Rule{Match: []access.Pattern{access.NewPattern(pattern)}, Keys: []string{key}}
}

func TestRuleOfAStreamGuardsItsRecordings(t *testing.T) {
	t.Parallel()
	inEachRole(t, startStores, guardedBy(keyFor("live/cam", "k"), keyFor("paid/*", "other"), access.Rule{}),
		func(t *testing.T, p, _ *httpporttest.Peer, stores []*store) {
			t.Helper()
			for file, want := range map[string][2]int{ // without and with the key
				"/live/cam.1700000000000.mp4":               {403, 200},
				"/live/cam.1700000000000.flv":               {403, 200},
				"/live/cam-1700000000.mp4":                  {403, 200},
				"/live/cam/2026/12/24/20.15.00.000.flv":     {403, 200},
				"/dvr/live/cam.1700000000000.mp4":           {403, 200},
				"/live/open.1700000000000.mp4":              {200, 200},
				"/live/open/2026/12/24/20.15.00.000.mp4":    {200, 200},
				"/live/2026/12/cam-24-20.15.00.000.flv":     {403, 403},
				"/live/2026/12/cam.1700000000000.mp4":       {403, 403},
				"/recordings/1700000000000.mp4":             {403, 403},
				"/recordings/2026-12-24/20.15.00.000.mp4":   {403, 403},
				"/live/x/../cam.1700000000000.mp4":          {403, 403},
				"/recordings/of/today/cam_with_a_guest.mp4": {403, 403},
			} {
				stores[3].put(file, "media")
				for i, query := range []string{"", "?key=k"} {
					if response, body := p.Do(t, http.MethodGet, file+query); response.StatusCode != want[i] {
						t.Errorf("%s: status %d, %s; want %d", file+query, response.StatusCode, body, want[i])
					}
				}
			}
		})
}

func TestEdgeServesSegmentsThatAnotherHasListed(t *testing.T) {
	t.Parallel()
	origin := startStore(t, "/live/cam.m3u8", httpporttest.Listing("cam-1.ts"), "/live/cam-1.ts", "media", "/live/cam/video-7.m4s", "dash")
	with := httpporttest.Setup{Origins: []*origintest.Origin{origin.Origin}}
	with.Upstream = httpporttest.StartWith(t, with)
	publishAt(t, with.Upstream, "cam", origin)
	with.Change = func(c *httpstream.Config) {
		httpporttest.AsEdge(c)
		c.HoldTime = time.Hour
	}
	listed := "/live/" + httpporttest.LastLine(httpporttest.StartWith(t, with).Read(t, "/live/cam.m3u8"))
	for file, want := range map[string]string{listed: "media", "/live/cam/video-7.m4s": "dash"} {
		cold := httpporttest.StartWith(t, with)
		cold.RequireBody(t, file, want)
		if response, _ := cold.Do(t, http.MethodGet, file); response.Header.Get("X-Cache") != "HIT" || !hasSession(cold, "hls", "cam") {
			t.Errorf("%s again: %v, sessions %+v; want a hit for a viewer of cam", file, response.Header, cold.Router.Sessions())
		}
		cold.Do(t, http.MethodGet, "/live/made-up-1.m4s")
		if open := cold.Router.Sessions(); len(open) != 2 {
			t.Errorf("after a made-up name: sessions %+v; want only the viewer and the pull of cam", open)
		}
	}
}

func TestGuardedStreamIsPrivateToCachesInFront(t *testing.T) {
	t.Parallel()
	studio := access.Rule{Match: []access.Pattern{access.NewPattern("live/studio")}, From: loopback()}
	start := func(t *testing.T) []*store {
		t.Helper()
		s := startStore(t)
		for _, name := range []string{"open", "keyed", "studio"} {
			s.put("/live/"+name+".m3u8", httpporttest.Listing(name+"-1.ts"), "/live/"+name+"-1.ts", "media",
				"/live/"+name+".mpd", "<MPD/>", "/live/"+name+"/video-1.m4s", "media")
		}
		return []*store{s}
	}
	rules := guardedBy(studio, keyFor("live/keyed", "k"), access.Rule{Match: []access.Pattern{access.NewPattern("live/open")}})
	inEachRole(t, start, rules, func(t *testing.T, p, _ *httpporttest.Peer, _ []*store) {
		t.Helper()
		for name, want := range map[string][]bool{"open": {false, false, false}, "keyed": {false, true, true}, "studio": {true, true, true}} {
			link := "/live/" + httpporttest.LastLine(p.Read(t, "/live/"+name+".m3u8?key=k"))
			proof := map[string]string{"keyed": "?key=k", "studio": "?key=k"}[name]
			var got []bool
			for _, file := range []string{link, "/live/" + name + ".mpd?key=k", "/live/" + name + "/video-1.m4s" + proof} {
				response, _ := p.Do(t, http.MethodGet, file, hop.Header, "a-viewer-may-send-it")
				if response.StatusCode != http.StatusOK || response.Header.Get("X-Cache") == "BYPASS" {
					t.Errorf("%s: status %d, %v", file, response.StatusCode, response.Header)
				}
				got = append(got, strings.Contains(response.Header.Get("Cache-Control"), "private"))
			}
			if !slices.Equal(got, want) {
				t.Errorf("%s: link, manifest and its file are private: %v; want %v", name, got, want)
			}
		}
	})
}

func TestEdgeThatIgnoresShowsGetsOnlyOpenStreams(t *testing.T) {
	t.Parallel()
	start := func(t *testing.T) []*store {
		t.Helper()
		s := startStore(t)
		s.put("/live/open.m3u8", httpporttest.Listing("open-1.ts"), "/live/keyed.m3u8", httpporttest.Listing("keyed-1.ts"))
		return []*store{s}
	}
	rules := guardedBy(keyFor("live/keyed", "k"), access.Rule{Match: []access.Pattern{access.NewPattern("live/open")}})

	inEachRole(t, start, rules, func(t *testing.T, p, _ *httpporttest.Peer, _ []*store) {
		t.Helper()
		pull := func(name string, fields ...string) int {
			response, _ := p.Do(t, http.MethodGet, "/live/"+name+".m3u8?key=k", append(fields, hop.Header, "paris", "User-Agent", "srsx")...)
			return response.StatusCode
		}

		got := []int{pull("open"), pull("keyed"), pull("keyed", "X-Srsx-Show", "?")}
		if want := []int{http.StatusOK, http.StatusForbidden, http.StatusOK}; !slices.Equal(got, want) {
			t.Errorf("open, guarded, and guarded for an edge that asks for the show: %v; want %v", got, want)
		}
	})
}

func TestSearchStaysInThePoolOfTheStream(t *testing.T) {
	t.Parallel()
	stores := startStores(t)
	stores[3].put("/live/cam.1700000000000.mp4", "another customer's")
	p := httpporttest.StartWith(t, httpporttest.Setup{Origins: []*origintest.Origin{stores[0].Origin}, Change: func(c *httpstream.Config) {
		c.Finder = pooled{c.Finder}
	}})
	p.Place(t, "cam")
	for i, s := range stores[1:] {
		o := httpporttest.Static(s.Origin)
		o.Labels = []string{[]string{"ours", "ours", "theirs"}[i]}
		err := p.Balancer.Register(t.Context(), lb.Registration{Origin: o})
		if err != nil {
			t.Fatal(err)
		}
	}
	response, _ := p.Do(t, http.MethodGet, "/live/cam.1700000000000.mp4")
	if response.StatusCode != http.StatusNotFound || requestsAt(stores[:3]) != 3 {
		t.Errorf("status %d after %d requests in the pool; want 404 after 3", response.StatusCode, requestsAt(stores[:3]))
	}
}

// pooled puts every stream into one pool.
type pooled struct{ route.Finder }

func (pooled) Explain(context.Context, lb.Want) (lb.Explanation, error) {
	return lb.Explanation{Pool: "ours"}, nil
}

func loopback() inet.Networks { return inet.Networks{netip.MustParsePrefix("127.0.0.0/8")} }

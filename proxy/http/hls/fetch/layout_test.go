package fetch_test

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/permits"
	"srsx/proxy/http/httpstream"
	"srsx/proxy/origin/kind"
	"srsx/test/kit/httpporttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/proxytest"
)

func TestMain(m *testing.M) { proxytest.VerifyMain(m) }

// layouts gives each origin a layout.
type layouts func(lb.Origin) kind.Layout

func (layouts) Fleet() kind.Fleet { return kind.Fleet{} }

func (l layouts) Of(o lb.Origin) kind.Profile {
	if o.ID == "upstream" {
		return kind.Profile{Known: true, Playlists: kind.Either}
	}
	return kind.Profile{Known: true, Playlists: l(o), OnePartPaths: l(o) == kind.InFolder}
}

func playlistAt(file string) http.HandlerFunc {
	mux := http.NewServeMux()
	mux.Handle(file, httpporttest.Playlist(httpporttest.Listing("cam-1.ts")))
	return mux.ServeHTTP
}

// unasked is a fleet whose origins show their layout only to a caller that waits for it.
type unasked struct {
	layouts

	isKnown atomic.Bool
}

func (u *unasked) Of(o lb.Origin) kind.Profile {
	if !u.isKnown.Load() {
		return kind.Profile{}
	}
	return u.layouts.Of(o)
}

func TestFirstViewerOfANewPeerFindsThePlaylist(t *testing.T) {
	t.Parallel()

	change := func(config *httpstream.Config) {
		origins := &unasked{layouts: func(lb.Origin) kind.Layout { return kind.InFolder }}
		config.VHosts = config.VHosts.WithDialects(origins)
		config.AwaitKind = func(context.Context, lb.Origin) { origins.isKnown.Store(true) }
	}

	httpporttest.InEachRole(t, playlistAt("/live/cam/index.m3u8"), change, func(t *testing.T, p *httpporttest.Peer) {
		t.Helper()
		if text := p.Read(t, "/live/cam.m3u8"); !strings.Contains(text, "cam-1.ts") {
			t.Errorf("the first request got %q; want the playlist", text)
		}
	})
}

func TestPlaylistIsFoundAtItsOtherAddress(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		layout               kind.Layout
		has, asked, location string
	}{
		{kind.ByName, "/live/cam.m3u8", "/live/cam/index.m3u8", "../cam.m3u8"},
		{kind.ByName, "/live/cam/index.m3u8", "/live/cam.m3u8", "./cam/index.m3u8"},
		{kind.InFolder, "/live/cam/index.m3u8", "/live/cam.m3u8", "./cam/index.m3u8"},
	} {
		var questions atomic.Int32 // beyond the one that opens the session
		change := func(config *httpstream.Config) {
			config.VHosts = config.VHosts.WithDialects(layouts(func(lb.Origin) kind.Layout { return c.layout }))
			config.Authorize = func(_ context.Context, r proxy.Request) (*proxy.Permit, error) {
				if r.Permit == nil {
					questions.Add(1)
				}
				return permits.Unguarded(), nil
			}
		}

		httpporttest.InEachRole(t, playlistAt(c.has), change, func(t *testing.T, p *httpporttest.Peer) {
			t.Helper()
			questions.Store(0)
			if text := p.Read(t, c.asked+"?token=first"); !strings.Contains(text, "cam-1.ts") || questions.Load() > 0 {
				t.Errorf("%s = %q after %d more questions; want the playlist, and the token used once", c.asked, text, questions.Load())
			}

			p.Read(t, c.has+"?token=other")
			if questions.Load() == 0 {
				t.Error("the redirect has admitted another token")
			}

			for _, missing := range []string{"/live/none.m3u8", "/live/none/index.m3u8"} {
				if response, _ := p.Do(t, http.MethodGet, missing); response.StatusCode != http.StatusNotFound {
					t.Errorf("%s: status %d; want 404", missing, response.StatusCode)
				}
			}

			p.Client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
			response, _ := p.Do(t, http.MethodGet, c.asked+"?token=second")
			if got := response.Header.Get("Location"); got != c.location+"?token=second" {
				t.Errorf("%s leads to %q; want %s with only the viewer's own query", c.asked, got, c.location)
			}
		})
	}
}

func TestPrintedAddressLeadsToAPathOfOnePart(t *testing.T) {
	t.Parallel()
	origin := origintest.Start(t, origintest.Config{Script: httpporttest.Answer(playlistAt("/cam/index.m3u8"))})
	with := httpporttest.Setup{Origins: []*origintest.Origin{origin}, Change: func(c *httpstream.Config) {
		c.VHosts = c.VHosts.WithDialects(layouts(func(lb.Origin) kind.Layout { return kind.InFolder }))
	}}
	with.Upstream = httpporttest.StartWith(t, with)
	openPublisher(t, with.Upstream, lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"})
	with.Change = httpporttest.AsEdge

	for _, p := range []*httpporttest.Peer{with.Upstream, httpporttest.StartWith(t, with)} {
		if text := p.Read(t, "/live/cam.m3u8"); !strings.Contains(text, "cam-1.ts") {
			t.Errorf("playlist = %q; want that of the path cam", text)
		}
	}
}

// MediaMTX delays a refusal, and holds a playlist until its first segment is complete.
func TestSlowPathOfOnePartIsJudgedByItsAnswer(t *testing.T) {
	t.Parallel()
	const delay = 2500 * time.Millisecond // longer than other probes wait

	for answer, want := range map[int]int{http.StatusUnauthorized: http.StatusNotFound, http.StatusOK: http.StatusFound} {
		t.Run(http.StatusText(answer), func(t *testing.T) {
			t.Parallel()

			mux := http.NewServeMux()
			mux.HandleFunc("/cam/index.m3u8", func(w http.ResponseWriter, _ *http.Request) {
				time.Sleep(delay)
				w.WriteHeader(answer)
			})

			origin := origintest.Start(t, origintest.Config{Script: httpporttest.Answer(mux.ServeHTTP)})
			p := httpporttest.StartWith(t, httpporttest.Setup{Origins: []*origintest.Origin{origin}, Change: func(c *httpstream.Config) {
				c.VHosts = c.VHosts.WithDialects(layouts(func(lb.Origin) kind.Layout { return kind.InFolder }))
			}})
			p.Client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
			openPublisher(t, p, lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"})

			if response, _ := p.Do(t, http.MethodGet, "/live/cam/index.m3u8"); response.StatusCode != want {
				t.Errorf("status %d; want %d", response.StatusCode, want)
			}
		})
	}
}

func TestLinksThatAreBoundToTheClientsAddress(t *testing.T) {
	t.Parallel()
	serve := func(w http.ResponseWriter, r *http.Request) {
		client := r.Header.Get("X-Forwarded-For")
		w.Header().Set("Cache-Control", "private")
		if strings.HasSuffix(r.URL.Path, ".m3u8") {
			_, _ = io.WriteString(w, httpporttest.Listing("cam-1.m4s?bound="+client))
		} else if r.URL.Query().Get("bound") != client {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}

	httpporttest.InEachRole(t, serve, nil, func(t *testing.T, p *httpporttest.Peer) {
		t.Helper()
		p.Read(t, "/live/"+httpporttest.LastLine(p.Read(t, "/live/cam.m3u8")))
	})
}

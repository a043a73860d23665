package hls_test

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/http/httpstream"
	"srsx/proxy/origin/kind"
	"srsx/test/origintest"
	"srsx/test/playtest"
)

// layouts gives each origin a layout.
type layouts func(lb.Origin) kind.Layout

func (layouts) Fleet() kind.Fleet { return kind.Fleet{} }

func (l layouts) Of(o lb.Origin) kind.Profile {
	if o.ID == "upstream" {
		return kind.Profile{Known: true, Dialect: kind.Dialect{Playlists: kind.Either}}
	}
	return kind.Profile{Known: true, Dialect: kind.Dialect{Playlists: l(o)}}
}

func playlistAt(file string) http.HandlerFunc {
	mux := http.NewServeMux()
	mux.Handle(file, playtest.Playlist(playtest.Listing("cam-1.ts")))
	return mux.ServeHTTP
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
			config.Authorize = func(_ context.Context, r proxy.Request) error {
				if !r.Admitted {
					questions.Add(1)
				}
				return nil
			}
		}

		playtest.InEachRole(t, playlistAt(c.has), change, func(t *testing.T, p *playtest.Peer) {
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

func TestPlayerIsToldOfAMoveToAnotherLayout(t *testing.T) {
	t.Parallel()
	const media = "/live/cam/video1_stream.m3u8"
	mux := http.NewServeMux()
	mux.Handle("/live/cam/index.m3u8", playtest.Playlist("#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\n"+media+"\n"))
	mux.Handle(media, playlistAt(media))
	first := origintest.Start(t, origintest.Config{Script: playtest.Answer(mux.ServeHTTP)})
	next := origintest.Start(t, origintest.Config{Script: playtest.Answer(playlistAt("/live/cam.m3u8"))})
	byID := map[lb.OriginID]kind.Layout{playtest.Static(first).ID: kind.InFolder}
	p := playtest.StartWith(t, playtest.Setup{Origins: []*origintest.Origin{first}, Change: func(c *httpstream.Config) {
		c.VHosts = c.VHosts.WithDialects(layouts(func(o lb.Origin) kind.Layout { return byID[o.ID] }))
	}})
	link := playtest.LastLine(p.Read(t, "/live/cam/index.m3u8"))
	p.Read(t, link)

	p.Register(t, next)
	if err := p.Balancer.Move(t.Context(), lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"}, playtest.Static(next).ID); err != nil {
		t.Fatal(err)
	}

	if response, body := p.Do(t, http.MethodGet, link); response.StatusCode != http.StatusGone {
		t.Errorf("the old playlist: status %d, %s; want 410", response.StatusCode, body)
	}
	p.Read(t, "/live/cam/index.m3u8")
}

func TestLastPlaylistDoesNotHideAMoveIntoAFolder(t *testing.T) {
	t.Parallel()
	first := origintest.Start(t, origintest.Config{Script: playtest.Answer(playtest.Playlist(playtest.Listing("old-1.ts")))})
	next := origintest.Start(t, origintest.Config{Script: playtest.Answer(playlistAt("/live/cam/index.m3u8"))})
	byID := map[lb.OriginID]kind.Layout{playtest.Static(next).ID: kind.InFolder}
	p := playtest.StartWith(t, playtest.Setup{Origins: []*origintest.Origin{first}, Change: func(c *httpstream.Config) {
		c.VHosts = c.VHosts.WithDialects(layouts(func(o lb.Origin) kind.Layout { return byID[o.ID] }))
	}})
	p.Read(t, "/live/cam.m3u8?hls_ctx=abc")

	p.Register(t, next)
	if err := p.Balancer.Move(t.Context(), lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"}, playtest.Static(next).ID); err != nil {
		t.Fatal(err)
	}

	// Without a publisher, a search would find the old file.
	if err := p.Balancer.Remove(t.Context(), playtest.Static(first).ID); err != nil {
		t.Fatal(err)
	}

	if text := p.Read(t, "/live/cam.m3u8"); !strings.Contains(text, "cam-1.ts") {
		t.Errorf("a new viewer gets %q; want the next origin's playlist", text)
	}
}

func TestLinksThatAreBoundToTheClientsAddress(t *testing.T) {
	t.Parallel()
	serve := func(w http.ResponseWriter, r *http.Request) {
		client := r.Header.Get("X-Forwarded-For")
		w.Header().Set("Cache-Control", "private")
		if strings.HasSuffix(r.URL.Path, ".m3u8") {
			_, _ = io.WriteString(w, playtest.Listing("cam-1.m4s?bound="+client))
		} else if r.URL.Query().Get("bound") != client {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}

	playtest.InEachRole(t, serve, nil, func(t *testing.T, p *playtest.Peer) {
		t.Helper()
		p.Read(t, "/live/"+playtest.LastLine(p.Read(t, "/live/cam.m3u8")))
	})
}

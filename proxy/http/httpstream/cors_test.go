package httpstream_test

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"srsx/test/kit/httpporttest"
)

const page = "https://page.example"

func TestCORSAllowsAnySiteUnlessTheOriginDecides(t *testing.T) {
	t.Parallel()
	p := httpporttest.Start(t, httpporttest.Answer(httpporttest.Playlist(httpporttest.Media)))
	p.Place(t, "s")
	for _, path := range []string{"/live/s.flv", "/live/s.m3u8", "/live/s-1.m4s", "/", "/no/such.file", "/s.flv"} {
		response, _ := p.Do(t, http.MethodGet, path, "Origin", page)
		requireCORS(t, path, response, "*")
		response, _ = p.Do(t, http.MethodOptions, path, "Origin", page,
			"Access-Control-Request-Method", "GET", "Access-Control-Request-Headers", "range, x-token")
		requireCORS(t, path, response, "*")
		if h := response.Header; response.StatusCode != http.StatusNoContent ||
			h.Get("Access-Control-Allow-Headers") != "range, x-token" || !strings.Contains(h.Get("Access-Control-Allow-Methods"), "GET") {
			t.Errorf("preflight of %s: status %d, %v", path, response.StatusCode, h)
		}
	}
}

func requireCORS(t *testing.T, what string, got httpporttest.Reply, site string) {
	t.Helper()
	hasCredentials := got.Header.Get("Access-Control-Allow-Credentials") == "true"
	if !slices.Equal(got.Header.Values("Access-Control-Allow-Origin"), []string{site}) || hasCredentials == (site == "*") {
		t.Errorf("%s: %v; want it for %s", what, got.Header, site)
	}
}

func TestCORSOfTheOriginPasses(t *testing.T) {
	origin := func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodOptions && strings.HasPrefix(r.URL.Path, "/files/") {
			w.WriteHeader(http.StatusMethodNotAllowed) // as nginx does
			return
		}
		if site := r.Header.Get("Origin"); strings.HasSuffix(site, ".example") {
			w.Header().Set("Access-Control-Allow-Origin", site)
			w.Header().Set("Access-Control-Allow-Credentials", "true")
		}
		_, _ = io.WriteString(w, httpporttest.Listing("s-1.ts"))
	}
	httpporttest.InEachRole(t, origin, nil, func(t *testing.T, p *httpporttest.Peer) {
		t.Helper()
		response, _ := p.Do(t, http.MethodOptions, "/live/s.m3u8", "Origin", page)
		requireCORS(t, "preflight", response, page)
		if p.Sessions() != 0 {
			t.Error("a preflight opened a session")
		}
		for _, dir := range []string{"/live/", "/files/"} {
			for site, want := range map[string]string{page: page, "https://b.example": "https://b.example", "https://foreign.test": "*"} {
				response, text := p.Do(t, http.MethodGet, dir+"s.m3u8", "Origin", site)
				requireCORS(t, dir+"playlist", response, want)
				response, _ = p.Do(t, http.MethodGet, dir+httpporttest.LastLine(text), "Origin", site)
				requireCORS(t, dir+"segment", response, want)
			}
		}
	})
}

package agent_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"srsx/test/kit/agenttest"
)

// MediaMTX's players read the key from their own address, which is one redirect away.
func TestOriginsPlayerKeepsTheStreamKey(t *testing.T) {
	t.Parallel()

	origin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.RawQuery, "sxk") {
			t.Errorf("the origin has got the key in %s", r.URL)
		}

		switch r.URL.Path {
		case "/live/room":
			http.Redirect(w, r, "/live/room/?"+r.URL.RawQuery, http.StatusFound)
		case "/live/away":
			http.Redirect(w, r, "/login/", http.StatusFound)
		default:
			w.Header().Set("Content-Type", "text/html")
		}
	}))
	t.Cleanup(origin.Close)

	const config = "origin-pages: true\norigins: [{id: m, kind: mediamtx, rtmp: %[1]q, http: %[1]q, api: %[1]q, rtc: %[1]q}]"
	p := agenttest.Start(t, agenttest.Options{Config: fmt.Sprintf(config, origin.Listener.Addr().String())})
	query := "?muted=no&key=" + createKey(t, p, "live/room", "-play").Secret

	for _, port := range []string{p.HTTP, p.API} {
		for path, want := range map[string]string{"/live/room": "/live/room/" + query, "/live/away": "/login/"} {
			request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+port+path+query, nil)

			response, err := newClient(t, nil).Do(request)
			if err != nil {
				t.Fatal(err)
			}

			_ = response.Body.Close()
			if got := response.Header.Get("Location"); got != want {
				t.Errorf("%s leads to %s; want %s", path, got, want)
			}
		}
	}
}

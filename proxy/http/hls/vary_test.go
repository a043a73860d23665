package hls_test

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"srsx/test/kit/httpporttest"
)

func TestViewersGetTheVariantOfTheirHeader(t *testing.T) {
	t.Parallel()
	p := startEdge(t, httpporttest.Answer(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Vary", "Accept-Encoding, origin, cookie")
		w.Header().Set("Set-Cookie", "seen=1")
		switch cookie := r.Header.Get("Cookie"); r.URL.Path {
		case "/live/s.m3u8":
			_, _ = io.WriteString(w, httpporttest.Listing("s-1.ts", "#FOR:"+cookie+";"))
		case "/live/s-1.ts":
			_, _ = io.WriteString(w, cookie)
		default:
			w.Header().Set("Vary", "*")
		}
	}))
	for _, cookie := range []string{"u=a", "u=b", "", "u=a"} {
		response, playlist := p.Do(t, http.MethodGet, "/live/s.m3u8", "Cookie", cookie)
		_, segment := p.Do(t, http.MethodGet, "/live/"+httpporttest.LastLine(playlist), "Cookie", cookie)
		if !strings.Contains(playlist, "#FOR:"+cookie+";") || segment != cookie {
			t.Errorf("cookie %q gets %q and %q", cookie, playlist, segment)
		}
		if response.Header.Get("Set-Cookie") != "" || !strings.Contains(response.Header.Get("Vary"), "cookie") {
			t.Errorf("header = %v; want Vary, and no cookie", response.Header)
		}
	}
	if response, _ := p.Do(t, http.MethodGet, "/live/s-2.ts"); response.Header.Get("X-Cache") != "BYPASS" {
		t.Errorf("with Vary: * the header is %v; want a bypass", response.Header)
	}
}

package hls_test

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"

	"srsx/test/kit/httpporttest"
)

// hookedOrigin is SRS with on_play. It asks the hook for each hls_ctx that it does not know.
type hookedOrigin struct {
	admits func(*http.Request) bool // called with mu held

	mu       sync.Mutex
	contexts map[string]bool
}

func (o *hookedOrigin) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	o.mu.Lock()
	defer o.mu.Unlock()

	context := r.URL.Query().Get("hls_ctx")

	switch {
	case !strings.HasSuffix(r.URL.Path, ".m3u8"):
		httpporttest.Playlist("media")(w, r)
	case o.contexts[context]:
		httpporttest.Playlist(httpporttest.Listing("s-0.ts?hls_ctx="+context))(w, r)
	case o.admits(r):
		context = fmt.Sprint("secret", len(o.contexts))
		o.contexts[context] = true
		httpporttest.Playlist("#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\n/live/s.m3u8?hls_ctx="+context+"&"+r.URL.RawQuery+"\n")(w, r)
	default:
		w.WriteHeader(http.StatusUnauthorized)
	}
}

func startHookedEdge(t *testing.T, admits func(*http.Request) bool) *httpporttest.Peer {
	t.Helper()

	origin := &hookedOrigin{admits: admits, contexts: make(map[string]bool)}

	return startEdge(t, httpporttest.Answer(origin.ServeHTTP))
}

// callFrom gives the peer's client an address, and returns where it notes its last redirect.
func callFrom(p *httpporttest.Peer, address string) (redirected *string) {
	from := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(address)}}
	redirected = new(string)

	p.Client = &http.Client{
		Transport: &http.Transport{DialContext: from.DialContext, DisableKeepAlives: true},
		CheckRedirect: func(next *http.Request, _ []*http.Request) error {
			*redirected = next.URL.RequestURI()
			return nil
		},
	}

	return redirected
}

func TestOriginDecidesOnEachViewerOfAnEdge(t *testing.T) {
	t.Parallel()

	for name, guest := range map[string]struct{ address, query, page string }{
		"token":   {address: "127.0.0.1", query: "?token=paid"},
		"page":    {address: "127.0.0.1", page: "http://shop/paid"},
		"address": {address: "127.0.0.2"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			p := startHookedEdge(t, func(r *http.Request) bool {
				return strings.Contains(r.URL.RawQuery+r.Referer(), "paid") || r.Header.Get("X-Forwarded-For") == "127.0.0.2"
			})

			for range 2 {
				callFrom(p, "127.0.0.1")
				for _, query := range []string{"", "?token=wrong", "?hls_ctx=guessed"} {
					if reply, text := p.Do(t, http.MethodGet, "/live/s.m3u8"+query); reply.StatusCode != http.StatusUnauthorized {
						t.Fatalf("a stranger with %q gets status %d, %q", query, reply.StatusCode, text)
					}
				}

				callFrom(p, guest.address)
				reply, text := p.Do(t, http.MethodGet, "/live/s.m3u8"+guest.query, "Referer", guest.page)
				if reply.StatusCode != http.StatusOK || !strings.Contains(reply.Header.Get("Cache-Control"), "private") {
					t.Fatalf("the guest gets status %d, %v", reply.StatusCode, reply.Header)
				}

				p.RequireBody(t, "/live/"+httpporttest.LastLine(text), "media")
			}
		})
	}
}

func TestOneTimeTokenOfTheOriginServesOneViewerOfAnEdge(t *testing.T) {
	t.Parallel()

	isSpent := false
	p := startHookedEdge(t, func(r *http.Request) bool {
		isGood := r.URL.Query().Get("token") == "once" && !isSpent
		isSpent = isSpent || isGood

		return isGood
	})

	link := callFrom(p, "127.0.0.1")
	p.Read(t, "/live/s.m3u8?token=once")

	callFrom(p, "127.0.0.2")
	if reply, _ := p.Do(t, http.MethodGet, "/live/s.m3u8?token=once"); reply.StatusCode != http.StatusUnauthorized {
		t.Errorf("a second viewer with that token gets status %d", reply.StatusCode)
	}

	p.Read(t, *link) // the first one, in another network
}

func TestVariableOfAMasterStaysWithItsViewer(t *testing.T) {
	t.Parallel()

	p := startEdge(t, httpporttest.Answer(files(map[string]string{
		"/live/s.m3u8": "#EXTM3U\n#EXT-X-DEFINE:QUERYPARAM=\"token\"\n#EXT-X-STREAM-INF:BANDWIDTH=1\n/live/v.m3u8\n",
		"/live/v.m3u8": httpporttest.Listing("/live/a.ts?t={$token}", `#EXT-X-DEFINE:IMPORT="token"`),
	})))

	for _, token := range []string{"first", "second"} {
		variant := httpporttest.LastLine(p.Read(t, "/live/s.m3u8?token="+token))
		p.RequireBody(t, httpporttest.LastLine(p.Read(t, variant)), "/live/a.ts?t="+token)
	}
}

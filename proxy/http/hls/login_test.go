package hls_test

import (
	"fmt"
	"io"
	"net/http"
	"path"
	"strings"
	"sync"
	"testing"

	"srsx/lb"
	"srsx/proxy/http/httpstream"
	"srsx/proxy/http/httpstream/wayback"
	"srsx/proxy/origin/kind"
	"srsx/proxy/origin/mediamtx"
	"srsx/test/kit/httpporttest"
	"srsx/test/kit/origintest"
)

// lockedOrigin serves HLS as MediaMTX does. Up to 1.17 it checks the password of each request, and later
// only that of index.m3u8, which opens a session.
type lockedOrigin struct {
	hasSessions bool

	mu       sync.Mutex
	logins   map[string]bool
	sessions map[string]bool
	opened   int
	served   map[string]int // by file name
}

func (o *lockedOrigin) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	o.mu.Lock()
	defer o.mu.Unlock()
	name := path.Base(r.URL.Path)
	login := r.Header.Get("Authorization")
	query := r.URL.Query()
	if query.Has("ticket") {
		login = "ticket=" + query.Get("ticket")
	}
	needsLogin := name == "index.m3u8" || !o.hasSessions
	switch {
	case o.hasSessions && needsLogin && !query.Has("cookieCheck"):
		http.Redirect(w, r, r.URL.Path+"?cookieCheck=1", http.StatusFound)
		return
	case needsLogin && !o.logins[login]:
		if login == "" {
			w.Header().Set("WWW-Authenticate", `Basic realm="mediamtx"`)
		}
		w.WriteHeader(http.StatusUnauthorized)
		return
	case !needsLogin && !o.sessions[query.Get("session")]:
		w.WriteHeader(http.StatusUnauthorized)
		return
	case o.hasSessions && needsLogin:
		o.opened++
		query.Set("session", fmt.Sprintf("%08x-1125-4db4-b9c0-0123456789ab", o.opened))
		o.sessions[query.Get("session")] = true
	}
	suffix := ""
	if query.Has("ticket") {
		suffix = "?" + login
	}
	if o.hasSessions {
		suffix = "?session=" + query.Get("session") + strings.Replace(suffix, "?", "&", 1)
		w.Header().Set("Cache-Control", "private, no-cache")
	}
	o.served[name]++
	switch name {
	case "index.m3u8":
		_, _ = io.WriteString(w, "#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\nvideo1_stream.m3u8"+suffix+"\n")
	case "video1_stream.m3u8":
		_, _ = io.WriteString(w, "#EXTM3U\n#EXT-X-TARGETDURATION:60\n#EXTINF:1,\n0123456789ab_video1_seg1.mp4"+suffix+"\n#EXTINF:1,\n0123456789ab_video1_seg2.mp4"+suffix+"\n")
	default:
		_, _ = io.WriteString(w, name)
	}
}

func (o *lockedOrigin) locked(f func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	f()
}

// asMediaMTX gives all origins that dialect.
type asMediaMTX struct{}

func (asMediaMTX) Of(lb.Origin) kind.Profile {
	return kind.Profile{Known: true, Dialect: mediamtx.Kind{}.Dialect(kind.Identity{})}
}

func (m asMediaMTX) Fleet() kind.Fleet {
	dialect := m.Of(lb.Origin{}).Dialect

	return kind.Fleet{Known: dialect, Possible: dialect}
}

// atLockedEdge runs a test at an edge, with and without sessions and a proxy behind it.
func atLockedEdge(t *testing.T, logins []string, test func(*testing.T, *httpporttest.Peer, *lockedOrigin)) {
	t.Helper()
	for _, name := range []string{"1.17", "1.17 behind a proxy", "1.18", "1.18 behind a proxy"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := &lockedOrigin{
				hasSessions: strings.HasPrefix(name, "1.18"),
				logins:      make(map[string]bool), sessions: make(map[string]bool), served: make(map[string]int),
			}
			for _, login := range logins {
				o.logins[login] = true
			}
			with := httpporttest.Setup{Origins: []*origintest.Origin{origintest.Start(t, origintest.Config{Script: httpporttest.Answer(o.ServeHTTP)})}}
			if strings.HasSuffix(name, "proxy") {
				with.Upstream = httpporttest.StartWith(t, with)
			}
			with.Change = func(c *httpstream.Config) {
				httpporttest.AsEdge(c)
				c.VHosts = c.VHosts.WithDialects(asMediaMTX{})
			}
			test(t, httpporttest.StartWith(t, with), o)
		})
	}
}

// getAs requests a file of the stream's folder with a login, which may be empty.
func getAs(t *testing.T, p *httpporttest.Peer, login, file string) (httpporttest.Reply, string) {
	t.Helper()
	if login == "" {
		return p.Do(t, http.MethodGet, "/live/cam/"+file)
	}
	return p.Do(t, http.MethodGet, "/live/cam/"+file, "Authorization", login)
}

// playAs returns the URIs that a viewer has fetched: the playlists, and the first segment.
func playAs(t *testing.T, p *httpporttest.Peer, login string) []string {
	t.Helper()
	files := []string{"index.m3u8"}
	for {
		response, body := getAs(t, p, login, files[len(files)-1])
		if response.StatusCode != http.StatusOK || strings.Contains(body, "session=") {
			t.Fatalf("%s as %q: status %d, %q", files[len(files)-1], login, response.StatusCode, body)
		}
		if isPrivate := strings.Contains(response.Header.Get("Cache-Control"), "private"); isPrivate != (login != "") {
			t.Errorf("%s as %q: %v; want it private only with a login", files[len(files)-1], login, response.Header)
		}
		if body == "0123456789ab_video1_seg1.mp4" {
			return files
		}
		files = append(files, httpporttest.URIs(body)[0])
	}
}

// The links of an edge have no secret, so the proxy must open a session for a viewer that comes back with one.
func TestViewerBackAtAProxyGetsASession(t *testing.T) {
	t.Parallel()
	o := &lockedOrigin{
		hasSessions: true,
		logins:      map[string]bool{"Basic a": true}, sessions: make(map[string]bool), served: make(map[string]int),
	}
	origin := origintest.Start(t, origintest.Config{Script: httpporttest.Answer(o.ServeHTTP)})
	p := httpporttest.StartWith(t, httpporttest.Setup{Origins: []*origintest.Origin{origin}})

	link := wayback.Mark{Step: wayback.Back, ID: "one"}.AddTo("video1_stream.m3u8")
	for range 3 {
		response, body := getAs(t, p, "Basic a", link)
		if response.StatusCode != http.StatusOK {
			t.Fatalf("the playlist has status %d", response.StatusCode)
		}

		_, body = getAs(t, p, "Basic a", httpporttest.URIs(body)[0])
		if body != "0123456789ab_video1_seg1.mp4" {
			t.Fatalf("the segment is %q", body)
		}
	}

	other := wayback.Mark{Step: wayback.Back, ID: "two"}.AddTo("video1_stream.m3u8")
	response, _ := getAs(t, p, "Basic wrong", other)
	if response.StatusCode != http.StatusUnauthorized {
		t.Errorf("a viewer with a wrong login gets status %d", response.StatusCode)
	}

	o.locked(func() {
		if o.opened != 1 {
			t.Errorf("the origin has opened %d sessions for one viewer", o.opened)
		}
	})
}

func TestEachLoginIsCheckedAndSegmentsAreShared(t *testing.T) {
	t.Parallel()
	atLockedEdge(t, []string{"Basic a", "Basic b"}, func(t *testing.T, p *httpporttest.Peer, o *lockedOrigin) {
		t.Helper()
		files := playAs(t, p, "Basic a")
		playAs(t, p, "Basic b")
		for _, file := range files {
			response, _ := getAs(t, p, "", file)
			if response.StatusCode != http.StatusUnauthorized || response.Header.Get("WWW-Authenticate") != `Basic realm="mediamtx"` {
				t.Errorf("%s without a login: status %d, %v; want a challenge", file, response.StatusCode, response.Header)
			}
			if response, _ := getAs(t, p, "Basic wrong", file); response.StatusCode != http.StatusUnauthorized {
				t.Errorf("%s with a wrong login: status %d", file, response.StatusCode)
			}
		}
		playAs(t, p, "Basic a")
		o.locked(func() {
			if n := o.served["0123456789ab_video1_seg1.mp4"]; n != 1 {
				t.Errorf("the segment was fetched %d times; want once", n)
			}
		})
	})
}

// followLinks returns the URIs that a viewer has fetched on its way to the first segment, and the last status.
func followLinks(t *testing.T, p *httpporttest.Peer, uri string) (uris []string, status int) {
	t.Helper()

	for {
		uris = append(uris, uri)
		response, body := getAs(t, p, "", uri)
		if response.StatusCode != http.StatusOK || body == "0123456789ab_video1_seg1.mp4" {
			return uris, response.StatusCode
		}

		uri = httpporttest.URIs(body)[0]
	}
}

func TestTokenOfOneViewerAdmitsNoOther(t *testing.T) {
	t.Parallel()
	atLockedEdge(t, []string{"ticket=a", "ticket=b"}, func(t *testing.T, p *httpporttest.Peer, o *lockedOrigin) {
		t.Helper()
		expect := func(uri string, want int) []string {
			uris, status := followLinks(t, p, uri)
			if status != want {
				t.Fatalf("%s: status %d; want %d", uris, status, want)
			}

			return uris
		}

		_, ofA := getAs(t, p, "", expect("index.m3u8?ticket=a", http.StatusOK)[1])
		_, ofB := getAs(t, p, "", expect("index.m3u8?ticket=b", http.StatusOK)[1])

		for _, file := range []string{"index.m3u8", "video1_stream.m3u8", "0123456789ab_video1_seg1.mp4"} {
			expect(file+"?ticket=a", http.StatusOK)
			expect(file, http.StatusUnauthorized)
			expect(file+"?ticket=wrong", http.StatusUnauthorized)
		}

		o.locked(func() {
			delete(o.logins, "ticket=a")
			clear(o.sessions)
		})
		if _, body := getAs(t, p, "", httpporttest.LastLine(ofB)); body != "0123456789ab_video1_seg2.mp4" {
			t.Errorf("after the end of another's token: %q", body)
		}
		if _, body := getAs(t, p, "", httpporttest.LastLine(ofA)); body == "0123456789ab_video1_seg2.mp4" {
			t.Error("a token that has ended gets the next segment")
		}
	})
}

func TestTokensThatUpstreamDoesNotNeedShareTheCache(t *testing.T) {
	t.Parallel()
	atLockedEdge(t, []string{""}, func(t *testing.T, p *httpporttest.Peer, o *lockedOrigin) {
		t.Helper()
		for _, ticket := range []string{"a", "b"} {
			if uris, status := followLinks(t, p, "index.m3u8?ticket="+ticket); status != http.StatusOK {
				t.Errorf("%s: status %d", uris, status)
			}
		}

		o.locked(func() {
			if n := o.served["0123456789ab_video1_seg1.mp4"]; n != 1 {
				t.Errorf("the segment was fetched %d times; want once", n)
			}
		})
	})
}

func TestEdgeOpensAnotherSessionAtTheOrigin(t *testing.T) {
	t.Parallel()
	atLockedEdge(t, []string{""}, func(t *testing.T, p *httpporttest.Peer, o *lockedOrigin) {
		t.Helper()
		files := playAs(t, p, "")
		_, playlist := getAs(t, p, "", files[1])
		o.locked(func() { clear(o.sessions) })
		for _, want := range []string{"MISS", "HIT"} {
			if response, body := getAs(t, p, "", httpporttest.LastLine(playlist)); body != "0123456789ab_video1_seg2.mp4" || response.Header.Get("X-Cache") != want {
				t.Errorf("after the end of the session: %q, %v; want a %s", body, response.Header, want)
			}
		}
	})
}

// A public playlist cannot show which logins may have its key.
func TestLockedFileOfAPublicPlaylistIsNotShared(t *testing.T) {
	t.Parallel()
	p := startEdge(t, httpporttest.Answer(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.HasSuffix(r.URL.Path, ".m3u8"):
			_, _ = io.WriteString(w, httpporttest.Listing("s-1.ts"))
		case r.Header.Get("Authorization") != "Basic a":
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	_, playlist := p.Do(t, http.MethodGet, "/live/s.m3u8", "Authorization", "Basic a")
	for _, c := range []struct {
		login string
		want  int
	}{{"Basic a", 200}, {"Basic wrong", 401}, {"", 401}} {
		if response, _ := p.Do(t, http.MethodGet, "/live/"+httpporttest.LastLine(playlist), "Authorization", c.login); response.StatusCode != c.want {
			t.Errorf("as %q: status %d; want %d", c.login, response.StatusCode, c.want)
		}
	}
}

// So it goes on when its stream moves, or when a load balancer sends it to a peer with another address.
func TestProxyReplacesASessionThatTheOriginDoesNotKnow(t *testing.T) {
	t.Parallel()
	o := &lockedOrigin{
		hasSessions: true, logins: map[string]bool{"Basic a": true}, sessions: make(map[string]bool), served: make(map[string]int),
	}
	p := httpporttest.Start(t, httpporttest.Answer(o.ServeHTTP))
	_, master := getAs(t, p, "Basic a", "index.m3u8")
	variant := httpporttest.LastLine(master)
	_, playlist := getAs(t, p, "", variant)
	o.locked(func() { clear(o.sessions) })
	if response, _ := getAs(t, p, "", variant); response.Header.Get("WWW-Authenticate") == "" {
		t.Errorf("without the login: status %d, %v; want a challenge", response.StatusCode, response.Header)
	}
	for _, file := range []string{variant, httpporttest.LastLine(playlist), variant} {
		if response, _ := getAs(t, p, "Basic a", file); response.StatusCode != http.StatusOK {
			t.Errorf("%s: status %d", file, response.StatusCode)
		}
	}
	o.locked(func() {
		if o.opened != 2 {
			t.Errorf("%d sessions were opened; want one more", o.opened)
		}
	})
}

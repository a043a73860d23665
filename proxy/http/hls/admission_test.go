package hls_test

import (
	"context"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/http/httpstream"
	"srsx/test/kit/httpporttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

// withHook answers as SRS does, whose hook wants the token "good".
func withHook(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.URL.Query().Has("hls_ctx"):
		httpporttest.Playlist(httpporttest.Listing("s-0.ts"))(w, r)
	case r.URL.Path == "/live/s.m3u8" && r.URL.Query().Get("token") != "good":
		panic(http.ErrAbortHandler)
	default:
		httpporttest.Playlist("#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\n/live/s.m3u8?hls_ctx=c\n")(w, r)
	}
}

func TestViewerThatTheOriginsHookRefusesGets403(t *testing.T) {
	t.Parallel()

	httpporttest.InEachRole(t, withHook, nil, func(t *testing.T, p *httpporttest.Peer) {
		t.Helper()

		if reply, body := p.Do(t, http.MethodGet, "/live/s.m3u8?token=bad"); reply.StatusCode != http.StatusForbidden {
			t.Errorf("status %d, %s", reply.StatusCode, body)
		}

		p.Read(t, "/live/s.m3u8?token=good")
	})
}

// admitOnce is a hook that accepts one viewer.
type admitOnce struct {
	proxy.Opener

	isSpent atomic.Bool
}

func (o *admitOnce) Open(ctx context.Context, r proxy.Request) (proxy.Session, error) {
	isRefused := r.Permit == nil && o.isSpent.Swap(true)
	if isRefused {
		return nil, proxy.ErrForbidden
	}

	return o.Opener.Open(ctx, r)
}

// A viewer that changes its network has no session there.
func TestViewerOfAnEdgeStaysAdmittedWithoutItsSession(t *testing.T) {
	t.Parallel()

	origin := origintest.Start(t, origintest.Config{Script: httpporttest.Answer(withHook)})
	p := httpporttest.StartWith(t, httpporttest.Setup{Origins: []*origintest.Origin{origin}, Change: func(c *httpstream.Config) {
		httpporttest.Caching(c)
		c.Opener = &admitOnce{Opener: c.Opener}
		c.Guarded = func() bool { return true }
	}})

	const address = "/live/s.m3u8?token=good"
	reloaded := address
	p.Client.CheckRedirect = func(next *http.Request, _ []*http.Request) error {
		reloaded = next.URL.RequestURI()
		return nil
	}

	p.Read(t, address)
	waittest.Eventually(t, "the address alone is refused", func() bool {
		p.Server.HLS.Sweep(time.Now().Add(time.Hour))
		reply, _ := p.Do(t, http.MethodGet, address)

		return reply.StatusCode == http.StatusForbidden
	})

	if got := p.Read(t, reloaded); !strings.Contains(got, "s-0.ts") {
		t.Errorf("playlist = %q", got)
	}
}

// heldOpener fails as a peer does that has not read its rules yet.
type heldOpener struct {
	proxy.Opener

	isHeld atomic.Bool
}

func (o *heldOpener) Open(ctx context.Context, r proxy.Request) (proxy.Session, error) {
	if o.isHeld.Load() {
		return nil, &proxy.OpenError{Err: lb.ErrUndecided}
	}

	return o.Opener.Open(ctx, r)
}

func TestLastPlaylistIsNotForAViewerThatCouldNotBeChecked(t *testing.T) {
	t.Parallel()
	opener := &heldOpener{}
	origin := origintest.Start(t, origintest.Config{Script: httpporttest.Answer(httpporttest.Playlist(httpporttest.Listing("s-1.ts")))})
	p := httpporttest.StartWith(t, httpporttest.Setup{Origins: []*origintest.Origin{origin}, Change: func(c *httpstream.Config) {
		opener.Opener = c.Opener
		c.Opener = opener
		c.HoldTime = time.Hour
	}})
	p.Read(t, "/live/s.m3u8")

	opener.isHeld.Store(true)
	err := p.Balancer.Remove(t.Context(), lb.OriginID(origin.Server()))
	if err != nil {
		t.Fatal(err)
	}

	if reply, text := p.Do(t, http.MethodGet, "/live/s.m3u8", "User-Agent", "another"); reply.StatusCode == http.StatusOK {
		t.Errorf("the viewer gets %q", text)
	}
}

// The session of an earlier viewer would let in everybody at its address.
func TestViewerOfAnOpenStreamIsCheckedOnceItIsGuarded(t *testing.T) {
	t.Parallel()

	var isGuarded atomic.Bool

	origin := origintest.Start(t, origintest.Config{Script: httpporttest.Answer(httpporttest.Playlist(httpporttest.Listing("s-1.ts")))})
	p := httpporttest.StartWith(t, httpporttest.Setup{Origins: []*origintest.Origin{origin}, Change: func(c *httpstream.Config) {
		c.Guarded = isGuarded.Load
		c.Authorize = func(context.Context, proxy.Request) (*proxy.Permit, error) { return nil, proxy.ErrForbidden }
	}})

	link := "/live/" + httpporttest.LastLine(p.Read(t, "/live/s.m3u8"))
	isGuarded.Store(true)

	for _, file := range []string{link, "/live/s.m3u8"} {
		if reply, _ := p.Do(t, http.MethodGet, file); reply.StatusCode != http.StatusForbidden {
			t.Errorf("%s: status %d", file, reply.StatusCode)
		}
	}
}

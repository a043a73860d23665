package hls_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/http/httpstream"
	"srsx/proxy/transport/http1"
	"srsx/test/kit/httpporttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

func TestRememberedHintOpensNothingElse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // nothing is forgotten meanwhile
		var key link.Key
		streams := route.Streams{HintKey: func() link.Key { return key }, Guarded: func() bool { return true }}
		opens := func(file, hint string) bool {
			found, _ := streams.Route(&http1.Request{Request: httptest.NewRequest(http.MethodGet, file+"?srsx="+hint, http.NoBody)}, false)
			return found.Hinted
		}

		hint := key.Seal(link.Hint{Stream: lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "s"}}, "/live/s", time.Now())
		if !opens("/live/s", hint) || opens("/live/s", hint[1:]) {
			t.Error("want only the whole hint to open its file")
		}

		for n := range 5000 { // some share its place in the memory
			if opens("/live/s"+strconv.Itoa(n), hint) {
				t.Fatal("the hint opens another file")
			}
		}

		key[0]++
		if opens("/live/s", hint) {
			t.Error("the hint outlives its key")
		}
	})
}

// A peer that has just started learns the key of its fleet while its first requests wait.
func TestPlaylistIsSignedWithTheKeyOfItsResponse(t *testing.T) {
	t.Parallel()

	var fleetKey atomic.Uint32
	origin := origintest.Start(t, origintest.Config{Script: httpporttest.Answer(func(w http.ResponseWriter, _ *http.Request) {
		fleetKey.Store(1)
		_, _ = w.Write([]byte("#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXTINF:2,\ns-0.ts\n"))
	})})
	p := httpporttest.StartWith(t, httpporttest.Setup{Origins: []*origintest.Origin{origin}, Change: func(c *httpstream.Config) {
		c.HintKey = func() link.Key { return link.Key{byte(fleetKey.Load())} }
	}})

	_, playlist := p.Do(t, http.MethodGet, "/live/s.m3u8")
	_, hint, _ := strings.Cut(httpporttest.LastLine(playlist), "?srsx=")

	if _, isValid := (link.Key{1}).Verify(hint, "/live/s-0.ts", time.Now()); !isValid {
		t.Errorf("the fleet's key has not signed %q", playlist)
	}
}

// Until a peer has read the rules, it takes all streams for guarded.
func TestFirstPlaylistAfterAStartHasTheLinksOfTheNext(t *testing.T) {
	t.Parallel()

	var hasRules atomic.Bool
	origin := origintest.Start(t, origintest.Config{Script: httpporttest.Answer(func(w http.ResponseWriter, _ *http.Request) {
		hasRules.Store(true)
		_, _ = w.Write([]byte("#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXTINF:2,\ns-0.ts\n"))
	})})
	p := httpporttest.StartWith(t, httpporttest.Setup{Origins: []*origintest.Origin{origin}, Change: func(c *httpstream.Config) {
		c.Guarded = func() bool { return !hasRules.Load() }
		c.AwaitRules = func(context.Context) error {
			hasRules.Store(true)
			return nil
		}
	}})

	_, first := p.Do(t, http.MethodGet, "/live/s.m3u8")
	_, next := p.Do(t, http.MethodGet, "/live/s.m3u8")

	if first != next || !strings.Contains(first, "s-0.ts?srsx=") {
		t.Errorf("the first playlist is %q, and the next one %q", first, next)
	}
}

// Any upstream can follow the links of another, so the edge's own must not name the one that has answered.
func TestLinksOfAnEdgeStayIfItsPullMovesDuringARequest(t *testing.T) {
	t.Parallel()

	var isSlow atomic.Bool
	asked := make(chan struct{})
	moved := make(chan struct{})
	upstream := origintest.Config{Script: httpporttest.Answer(func(w http.ResponseWriter, _ *http.Request) {
		if isSlow.Swap(false) {
			close(asked)
			<-moved
		}

		_, _ = io.WriteString(w, "#EXTM3U\n#EXT-X-TARGETDURATION:600\n#EXTINF:600,\ns-0.ts?srsx=upstream\n")
	})}

	first := origintest.Start(t, upstream)
	p := httpporttest.StartWith(t, httpporttest.Setup{Origins: []*origintest.Origin{first}, Change: func(c *httpstream.Config) {
		httpporttest.Caching(c)
		c.HoldTime = time.Hour
		c.OriginTimeout = time.Hour
	}})
	want := p.Read(t, "/live/s.m3u8")
	second := origintest.Start(t, upstream)
	p.Register(t, second)
	isSlow.Store(true)

	go func() {
		defer close(moved)

		<-asked
		err := p.Balancer.Move(t.Context(), lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "s"}, httpporttest.Static(second).ID)
		if err != nil {
			t.Error(err)
			return
		}

		for len(p.Log.Lines("sessions moved")) == 0 && t.Context().Err() == nil {
			time.Sleep(10 * time.Millisecond)
		}
	}()

	waittest.Eventually(t, "the edge asks again", func() bool {
		if got := p.Read(t, "/live/s.m3u8"); got != want {
			t.Fatalf("the playlist was\n%s\nand is\n%s", want, got)
		}

		return !isSlow.Load()
	})
}

// A single peer forgets its streams in a restart, until their encoders are back.
func TestEdgeHoldsAPlaylistThatItsRestartedUpstreamLacks(t *testing.T) {
	t.Parallel()

	var hasForgotten atomic.Bool
	var refusals atomic.Int64
	upstream := origintest.Start(t, origintest.Config{Script: httpporttest.Answer(func(w http.ResponseWriter, _ *http.Request) {
		if hasForgotten.Load() {
			refusals.Add(1)
			w.WriteHeader(http.StatusNotFound)

			return
		}

		_, _ = io.WriteString(w, "#EXTM3U\n#EXT-X-TARGETDURATION:600\n#EXTINF:600,\ns-0.ts?srsx=upstream\n")
	})})

	p := httpporttest.StartWith(t, httpporttest.Setup{Origins: []*origintest.Origin{upstream}, Change: func(c *httpstream.Config) {
		httpporttest.Caching(c)
		c.HoldTime = time.Hour
	}})
	want := p.Read(t, "/live/s.m3u8")

	hasForgotten.Store(true)
	upstream.Kill()
	p.Balancer.Suspect(httpporttest.Static(upstream).ID, io.EOF)
	waittest.Eventually(t, "the upstream is down", func() bool { return p.Balancer.Origins()[0].State == lb.Down })

	restart := time.AfterFunc(4*time.Second, func() { // the cached playlist has expired, and a request waits
		upstream.Restart(t)
		p.Register(t, upstream)
	})
	defer restart.Stop()

	waittest.Eventually(t, "the edge asks again", func() bool {
		p.RequireBody(t, "/live/s.m3u8", want)
		return refusals.Load() > 0
	})
}

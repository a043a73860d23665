package agent_test

import (
	"bufio"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

// tsVHost is SRS's vhost for HTTP-TS. It has an earlier show in its cache until it sends a key frame of the present one.
type tsVHost struct {
	isFresh  atomic.Bool
	requests atomic.Int32
}

func (h *tsVHost) serve(w http.ResponseWriter, r *http.Request) bool {
	const videoPID, pictureTime, pictureTicks, gop = 256, 50 * time.Millisecond, 4500, 5

	if !strings.HasSuffix(r.URL.Path, ".ts") || r.Host != "ts.srsx" {
		http.NotFound(w, r)
		return true
	}

	h.requests.Add(1)
	_, _ = w.Write(mediatest.TSTables(videoPID))

	cached := map[bool]string{false: "<earlier>", true: "<present>"}[h.isFresh.Load()]
	_, _ = w.Write(mediatest.TSPicture(videoPID, true, 0, cached))

	for n := uint32(1); r.Context().Err() == nil; n++ {
		_ = http.NewResponseController(w).Flush()
		time.Sleep(pictureTime)

		if n%gop == 0 {
			h.isFresh.Store(true)
		}
		_, _ = w.Write(mediatest.TSPicture(videoPID, n%gop == 0, n*pictureTicks, "<present>"))
	}

	return true
}

// watchTS returns a function that fails the test unless the next pictures are of the present show.
func watchTS(t *testing.T, p *agenttest.Peer, path string) (requirePresent func(pictures int)) {
	t.Helper()

	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+p.HTTP+path, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}

	response, err := keepAliveClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = response.Body.Close() })

	body := bufio.NewReader(response.Body)

	return func(pictures int) {
		t.Helper()

		for pictures > 0 {
			text, err := body.ReadString('>')
			if err != nil || strings.HasSuffix(text, "<earlier>") {
				t.Fatalf("%s: got %q, %v; want the present show", response.Status, text[max(len(text)-9, 0):], err)
			}

			if strings.HasSuffix(text, "<present>") {
				pictures--
			}
		}
	}
}

func TestGuestGetsNoEarlierShowFromTheHostForTS(t *testing.T) {
	t.Parallel()

	for _, role := range []string{"proxy", "both"} {
		t.Run(role, func(t *testing.T) {
			t.Parallel()

			var vhost tsVHost
			p := agenttest.Start(t, agenttest.Options{Config: "access: {play: [{keys: [ticket-of-a-guest]}]}", Flags: []string{"-role", role}})
			p.StartOrigin(t, origintest.Config{Script: origintest.Script{HTTP: vhost.serve}})
			p.Publish(t, "room")

			watchTS(t, p, "/live/room.ts?key=ticket-of-a-guest")(3)

			before := vhost.requests.Load()
			watchTS(t, p, "/live/room.ts?key=ticket-of-a-guest")(3)

			if more := vhost.requests.Load() - before; more > 1 {
				t.Errorf("the second guest costs %d requests; want no wait for it", more)
			}
		})
	}
}

func TestGuestGetsNoEarlierShowFromTheHostForTSOfTheNextOrigin(t *testing.T) {
	t.Parallel()

	var first, next tsVHost
	p := agenttest.Start(t, agenttest.Options{Config: "access: {play: [{keys: [ticket-of-a-guest]}]}"})
	failing := p.StartOrigin(t, origintest.Config{Server: "first", Script: origintest.Script{HTTP: first.serve}})
	p.Publish(t, "room")

	requirePresent := watchTS(t, p, "/live/room.ts?key=ticket-of-a-guest")
	requirePresent(1)

	p.StartOrigin(t, origintest.Config{Server: "next", Script: origintest.Script{HTTP: next.serve}})
	failing.Kill()

	for next.requests.Load() == 0 {
		requirePresent(1)
	}
	requirePresent(30)
}

func TestGuestGetsNoEarlierShowFromTheHostForTSOnItsSecondTry(t *testing.T) {
	t.Parallel()

	var next tsVHost
	var isAsked atomic.Bool
	hang := func(w http.ResponseWriter, r *http.Request) bool {
		if r.Host != "ts.srsx" {
			return next.serve(w, r)
		}

		isAsked.Store(true)
		<-r.Context().Done()

		return true
	}

	p := agenttest.Start(t, agenttest.Options{Config: "access: {play: [{keys: [ticket-of-a-guest]}]}"})
	failing := p.StartOrigin(t, origintest.Config{Server: "first", Script: origintest.Script{HTTP: hang}})
	p.Publish(t, "room")
	p.StartOrigin(t, origintest.Config{Server: "next", Script: origintest.Script{HTTP: next.serve}})

	var killing sync.WaitGroup
	defer killing.Wait()

	killing.Go(func() {
		waittest.Poll(agenttest.Timeout, isAsked.Load)
		failing.Kill()
	})

	watchTS(t, p, "/live/room.ts?key=ticket-of-a-guest")(3)
}

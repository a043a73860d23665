package agent_test

import (
	"bytes"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"srsx/proxy/media/splice"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
)

// onlyFLV is an SRS with the shipped srs.conf. It counts the requests for FLV.
func onlyFLV(server string, requests *atomic.Int32) origintest.Config {
	serve := func(w http.ResponseWriter, r *http.Request) bool {
		if strings.HasSuffix(r.URL.Path, ".flv") {
			requests.Add(1)
		}

		isTS := strings.HasSuffix(r.URL.Path, ".ts")
		if isTS {
			http.NotFound(w, r)
		}

		return isTS
	}

	return origintest.Config{Server: server, Script: origintest.Script{HTTP: serve}}
}

// watchTS returns a function that waits for the next pictures of live/room, by HTTP-TS.
func watchTS(t *testing.T, p *agenttest.Peer) (await func(pictures int)) {
	t.Helper()

	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+p.HTTP+"/live/room.ts?key=ticket-of-a-guest", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}

	response, err := keepAliveClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = response.Body.Close() })

	if got := response.Header.Get("Content-Type"); !strings.EqualFold(got, "video/MP2T") {
		t.Fatalf("%s has the type %q; want MPEG-TS", response.Status, got)
	}

	messages := splice.NewTSReader(response.Body)

	return func(pictures int) {
		t.Helper()

		for pictures > 0 {
			m, err := messages.Next()
			if err != nil {
				t.Fatalf("read MPEG-TS: %v", err)
			}

			if bytes.Contains(m.Data, []byte("room")) {
				pictures--
			}
		}
	}
}

func TestHTTPTSPlaysFromOriginsThatHaveOnlyFLV(t *testing.T) {
	t.Parallel()

	for _, role := range []string{"proxy", "both"} {
		t.Run(role, func(t *testing.T) {
			t.Parallel()

			var atFirst, atNext atomic.Int32
			p := agenttest.Start(t, agenttest.Options{Config: "access: {play: [{keys: [ticket-of-a-guest]}]}", Flags: []string{"-role", role}})
			failing := p.StartOrigin(t, onlyFLV("first", &atFirst))
			p.Publish(t, "room")

			await := watchTS(t, p)
			await(3)

			p.StartOrigin(t, onlyFLV("next", &atNext))
			failing.Kill()

			for atNext.Load() == 0 {
				await(1)
			}
			await(30)
		})
	}
}

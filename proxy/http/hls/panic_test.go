package hls_test

import (
	"io"
	"net/http"
	"testing"

	"srsx/proxy/http/httpstream"
	"srsx/test/kit/httpporttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/routertest"
	"srsx/test/kit/waittest"
)

// The session that was never opened must not stay in the table, where later requests would find it.
func TestPanicFailsOneHLSRequest(t *testing.T) {
	recorded := proxytest.ExpectPanics(t)
	p, faulty := httpporttest.StartFaulty(t)
	faulty.PanicIn("Open")
	if got, _, err := p.Try(t, http.MethodGet, "/live/victim.m3u8"); err == nil && got.StatusCode < 500 {
		t.Errorf("status %d; want a failure", got.StatusCode)
	}
	waittest.Eventually(t, "the playlist is served", func() bool {
		got, _ := p.Do(t, http.MethodGet, "/live/victim.m3u8")
		return got.StatusCode == http.StatusOK
	})
	recorded.RequireOne(t, "Faulty).Open")
}

func TestPanicEndsOneHLSSessionBetweenRequests(t *testing.T) {
	recorded := proxytest.ExpectPanics(t)
	faulty := &routertest.Faulty{}
	p := httpporttest.StartWith(t, httpporttest.Setup{
		Origins: []*origintest.Origin{origintest.Start(t, origintest.Config{Script: httpporttest.Answer(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(w, httpporttest.Listing("a.ts"))
		})})},
		Change: func(c *httpstream.Config) {
			faulty.Opener = c.Opener
			c.Opener = faulty
			c.HoldTime = proxytest.Timeout
		},
	})
	p.Read(t, "/live/neighbour.m3u8")
	p.Read(t, "/live/victim.m3u8")
	faulty.PanicIn("Origin")
	faulty.Notify(t)
	p.RequireVictimEnded(t, 1)
	recorded.RequireOne(t, "faultySession.Origin")
}

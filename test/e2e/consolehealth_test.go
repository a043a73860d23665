//go:build full

package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"srsx/proxy/session/quality"
	"srsx/test/kit/peertest"
)

// troubledReport returns a report on live/cam that has the signs of every verdict, so that only the
// verdict can decide what the console marks.
func troubledReport(verdict quality.Verdict) *quality.Report {
	return &quality.Report{
		Summary: quality.Summary{
			Stream: "__defaultVhost__/live/cam", Verdict: verdict, Trouble: true, Text: "<b>" + string(verdict) + "</b> in a sentence.",
		},
		Live:     true,
		Advice:   []quality.Advice{{Text: "Send more key frames."}},
		Encoder:  &quality.Leg{Name: "127.0.0.1:5000", Loss: new(0.034)},
		Peers:    []quality.Peer{{Name: "peer1", Overloaded: true}},
		Audience: []quality.Audience{{Peer: "peer2", Protocol: "flv", Viewers: 9, Behind: 7}},
		History:  quality.History{Step: 15, Points: []quality.Point{{Verdict: quality.OK, PauseMS: 2500}, {Verdict: verdict, BitRate: 387_000}}},
	}
}

// serveVerdicts is a reverse proxy before a peer's system API. Once report is set, it answers the
// questions about health itself: real trouble takes long to make, and a busy machine may change its verdict.
func serveVerdicts(t *testing.T, peer *peertest.Peer, report *atomic.Pointer[quality.Report]) string {
	t.Helper()
	toPeer := &httputil.ReverseProxy{ErrorLog: log.New(io.Discard, "", 0), Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(&url.URL{Scheme: "http", Host: peer.System})
		r.Out.Host = r.In.Host
	}}
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		made := report.Load()
		stream, isHealth := strings.CutPrefix(r.URL.Path, "/api/v1/health/streams")
		switch {
		case made == nil, !isHealth:
			toPeer.ServeHTTP(w, r)
		case stream == "":
			_ = json.NewEncoder(w).Encode(map[string]any{"data": quality.List{Streams: []quality.Summary{made.Summary}, Total: 1}})
		default:
			_ = json.NewEncoder(w).Encode(map[string]any{"data": made})
		}
	}))
	t.Cleanup(func() {
		front.CloseClientConnections()
		front.Close()
	})
	return front.URL
}

func TestConsoleShowsHealthAndSteersAChannel(t *testing.T) {
	t.Parallel()
	heavy(t)
	config := fmt.Sprintf("channels: [{name: live/show, inputs: [in/absent, live/demo], outputs: [%q]}]",
		"rtmp://127.0.0.1:"+peertest.FreePort(t)+"/live/hunter2")
	peer := peertest.Start(t, peertest.Options{Flags: []string{"-dev"}, Config: config})
	publishPattern(t, peer.RTMP, "cam")
	var report atomic.Pointer[quality.Report]
	console := serveVerdicts(t, peer, &report) + "/console/#"
	b := newTab(t)

	b.open(console + "streams/live/cam")
	b.sees("#verdict")
	b.sees("[aria-label=Legs]", "publisher → peer", "peer → origin")
	const marked = `[...document.querySelectorAll('.stop')].filter((s) => s.querySelector('.alarm')).map((s) => s.dataset.stop + ': ' + s.querySelector('.alarm').innerText).join()`
	for _, c := range []struct {
		verdict quality.Verdict
		mark    string
	}{
		{quality.CannotTell, ""},
		{quality.EncoderNetwork, "Peer: network from the publisher"},
		{quality.PeerOverloaded, "Peer: overloaded"},
		{quality.OriginSlow, "Origin: slow"},
		{quality.ViewersSlow, "Viewers: 7 behind"},
		{quality.EncoderStalls, "Publisher: stalls"},
	} {
		report.Store(troubledReport(c.verdict))
		read(t, b.ctx, "void window.srsx.refresh()")
		b.sees("#verdict", report.Load().Text)
		b.await(fmt.Sprintf("%s === %q", marked, c.mark))
	}
	b.sees("#health", "Send more key frames.", "387 kbit/s", "peak 2.5 s", "3.4 %", "unknown")
	b.sees("#title", "encoder stalls")
	b.emulate(phoneWidth, "dark")
	b.look("console-health")
	b.open(console + "overview")
	b.sees("#trouble", "1 stream in trouble", "live/cam", report.Load().Text)
	b.look("console-trouble")

	const show = `[data-channel$="live/show"]`
	press(t, b.ctx, "7")
	b.sees(show, "live/demo has been on air", "peer1", "1. in/absent", "down", "/live/***")
	b.lacks("main", "hunter2")
	b.click(show + " [id^=pin-2]")
	b.click("#confirm")
	b.sees(show, "2. live/demo pinned")
	b.look("console-channels")
	b.click(show + " [id^=auto]")
	b.click("#confirm")
	b.await(element(show+" [id^=pin-2]") + " !== null")
}

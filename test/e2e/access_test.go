//go:build full

package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"srsx/proxy/admin"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

const (
	accessSecret = "0123456789abcdef"
	accessRules  = "access: {play: [{keys: hushed, secrets: " + accessSecret + "}]}\n"
)

func signAt(t *testing.T, p *peertest.Peer, args ...string) admin.Signed {
	t.Helper()
	out, errs, _ := p.CLI(t, append([]string{"sign", "-format", "json"}, args...)...)
	var answer struct{ Data admin.Signed }
	if err := json.Unmarshal([]byte(out), &answer); err != nil {
		t.Fatalf("sign %v: %v %s", args, err, errs)
	}
	return answer.Data
}

func TestAccessRulesHoldAtAProxyAndItsEdge(t *testing.T) {
	t.Parallel()
	proxy := peertest.Start(t, peertest.Options{Config: startStreamsOfAllKinds(t) + accessRules})
	proxy.AwaitOrigins(t, 3)
	edge := peertest.Start(t, peertest.Options{Node: "edge", Flags: []string{"-role", "edge", "-upstream-query", "a=b"}, Config: accessRules + fmt.Sprintf(
		"origins: [{id: proxy, rtmp: %q, http: %q, api: %q, rtc: %q, srt: %q}]", proxy.RTMP, proxy.HTTP, proxy.API, proxy.RTC, proxy.SRT)})
	other := signAt(t, proxy, "live/other").Query
	for _, p := range []*peertest.Peer{edge, proxy} {
		for name, kind := range viewerKinds(t, p) {
			if p == proxy && name == "WebSocket-FLV" { // only an edge serves it
				continue
			}
			for _, query := range []string{signAt(t, proxy, kind.stream).Query, "key=hushed"} {
				if err := kind.play(query); err != nil {
					t.Errorf("%s at %s with %s: %v", name, p.Node, query, err)
				}
			}
			for _, query := range []string{"a=b", "key=hushed2", other} {
				if err := kind.play(query); err == nil || !strings.Contains(err.Error(), kind.refusal) {
					t.Errorf("%s at %s with %s: %v; want %s", name, p.Node, query, err, kind.refusal)
				}
			}
		}
		if log := p.Output(); strings.Contains(log, "hushed") || strings.Contains(log, "sign=") {
			t.Errorf("the log of %s has credentials", p.Node)
		}
	}
}

// publishedOrigin returns the section "origins" for an origin with live/cam.
func publishedOrigin(t *testing.T) string {
	t.Helper()
	origin := origintest.Start(t, origintest.Config{})
	publishPattern(t, origin.RTMP(), "cam")
	return fmt.Sprintf("origins: [{id: o, rtmp: %q, http: %q}]\n", origin.RTMP(), origin.HTTP())
}

// listingOrigin is publishedOrigin with an API. The peers then know that no show of a missing member can be on air there.
func listingOrigin(t *testing.T) string {
	t.Helper()

	origin := origintest.Start(t, origintest.Config{ListStreams: true})
	publishPattern(t, origin.RTMP(), "cam")

	return fmt.Sprintf("origins: [{id: o, rtmp: %q, http: %q, api: %q}]\n", origin.RTMP(), origin.HTTP(), origin.API())
}

func awaitFound(t *testing.T, p *peertest.Peer) {
	t.Helper()

	waittest.Eventually(t, "the stream is found", func() bool { return p.Placements(t)["live/cam"].Publishing })
}

func TestViewerWithAnExpiredAddressOutlivesItsPeer(t *testing.T) {
	t.Parallel()
	config := listingOrigin(t) + accessRules
	survivor := peertest.Start(t, peertest.Options{Config: config, Flags: []string{"-bootstrap-expect", "1"}})
	first := peertest.Start(t, peertest.Options{Node: "peer2", Config: config, Flags: []string{"-non-voter", "-retry-join", survivor.Gossip}})
	awaitFound(t, first)
	signed := signAt(t, survivor, "live/cam", "-for", "6s")
	play := func(p *peertest.Peer, ext, client string) error {
		return admitted(t, "http://"+p.HTTP+"/live/cam"+ext+"?"+signed.Query, http.Header{"X-Forwarded-For": {client}})
	}
	if err := play(first, ".m3u8", "203.0.113.1"); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Until(signed.Expires) + time.Second)
	first.Kill()
	for _, ext := range []string{".m3u8", ".flv"} {
		if viewer, stranger := play(survivor, ext, "203.0.113.1"), play(survivor, ext, "203.0.113.2"); viewer != nil || stranger == nil {
			t.Errorf("%s: the viewer gets %v, and a new client %v", ext, viewer, stranger)
		}
	}
}

// The second peer has missed the viewer's visit, as after its own restart.
func TestPeerThatStopsPassesOnItsViewersWithExpiredAddresses(t *testing.T) {
	t.Parallel()

	config := listingOrigin(t) + accessRules
	leader := peertest.Start(t, peertest.Options{Config: config, Flags: []string{"-bootstrap-expect", "1"}})
	join := func(node string) *peertest.Peer {
		p := peertest.Start(t, peertest.Options{Node: node, Config: config, Flags: []string{"-non-voter", "-retry-join", leader.Gossip}})
		awaitFound(t, p)

		return p
	}
	first := join("peer2")

	signed := signAt(t, leader, "live/cam", "-for", "6s")
	play := func(p *peertest.Peer) error {
		return admitted(t, "http://"+p.HTTP+"/live/cam.flv?"+signed.Query, http.Header{})
	}
	if err := play(first); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Until(signed.Expires) + time.Second)

	second := join("peer3")
	waittest.Eventually(t, "gossip has brought the new peer", func() bool {
		members, _ := first.Members(t.Context())
		return members["peer3"].State == "alive"
	})

	first.Signal(t, os.Interrupt)
	first.Code(t, time.Minute)
	leader.Kill()

	if err := play(second); err != nil {
		t.Errorf("the viewer gets %v", err)
	}
}

func TestSamplesOfTheAccessPageWork(t *testing.T) {
	t.Parallel()
	p := peertest.Start(t, peertest.Options{Config: publishedOrigin(t) + accessRules})
	dir := t.TempDir()
	for language, command := range map[string]string{
		"php": "php", "python": "python3", "js": "node", "go": "go run", "yaml": "srsx agent -check -config",
	} {
		for _, sample := range samplesIn(t, "docs/reference/access.md", language) {
			err := os.WriteFile(filepath.Join(dir, "sample."+language), []byte(sample), 0o600)
			if err != nil {
				t.Fatal(err)
			}
			out := peertest.Shell(t, dir, "SECRET="+accessSecret+" "+command+" sample."+language)
			if language == "yaml" {
				continue
			}
			err = admitted(t, strings.Replace(strings.TrimSpace(out), "localhost:18080", p.HTTP, 1), http.Header{})
			if err != nil {
				t.Errorf("%s prints %s: %v", language, out, err)
			}
		}
	}
}

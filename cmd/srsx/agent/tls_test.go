package agent_test

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"io"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

func TestViewerResumesAtAnotherPeerOfTheCluster(t *testing.T) {
	t.Parallel()
	seed := "127.0.0.1:" + peertest.FreePort(t)
	first := startTLSPeer(t, "-bootstrap-expect", "1", "-cluster", "127.0.0.1:0", "-gossip", seed)
	file := filepath.Join(t.TempDir(), "other.pem")
	first.ca.Issue(t, file, "media.example.com")
	second := agenttest.Start(t, agenttest.Options{Flags: []string{
		"-cert", file, "-node", "peer2", "-cluster", "127.0.0.1:0", "-gossip", "127.0.0.1:0", "-retry-join", seed,
	}})
	stranger := agenttest.Start(t, agenttest.Options{Flags: []string{"-cert", first.file}})
	for _, p := range []*agenttest.Peer{first.Peer, second} {
		waittest.Eventually(t, "the peer has the cluster's state", func() bool { return len(p.Logged("belongs to cluster")) > 0 })
	}

	trust := first.ca.Trust("media.example.com")
	trust.ClientSessionCache = tls.NewLRUClientSessionCache(1)
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: trust}, Timeout: agenttest.Timeout}
	for i, at := range []struct {
		addr    string
		resumes bool
	}{{first.HTTP, false}, {second.HTTP, true}, {first.API, true}, {stranger.HTTP, false}} {
		response, err := client.Get("https://" + at.addr + "/api/v1/versions")
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()
		if response.TLS.DidResume != at.resumes {
			t.Errorf("visit %d: resumed is %t", i, response.TLS.DidResume)
		}
	}
}

// Without TLS, long bodies go from a file or a pipe straight to the socket. With TLS they must not.
func TestLongSegmentsArriveOverHTTPS(t *testing.T) {
	t.Parallel()
	segment := make([]byte, 1_500_001)
	_, _ = rand.Read(segment)
	for _, flags := range []string{"-edge-cache off", "-edge-cache 64MB"} {
		e := startTLSPeer(t, strings.Fields(flags)...)
		e.StartOrigin(t, origintest.Config{Script: origintest.Script{HTTP: func(w http.ResponseWriter, r *http.Request) bool {
			if !strings.HasPrefix(r.URL.Path, "/live/cam-") {
				return false
			}
			w.Header().Set("Content-Length", strconv.Itoa(len(segment)))
			_, _ = w.Write(segment)
			return true
		}}})
		e.Publish(t, "cam")
		client := e.client()
		for range 2 {
			response, err := client.Get("https://" + e.HTTP + "/live/cam-1.ts")
			if err != nil {
				t.Fatal(err)
			}
			got, err := io.ReadAll(response.Body)
			_ = response.Body.Close()
			if err != nil || !bytes.Equal(got, segment) {
				t.Errorf("%s: %s with %d other bytes, %v", flags, response.Status, len(got), err)
			}
		}
	}
}

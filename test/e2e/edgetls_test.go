//go:build full

package e2e

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/rtctest"
	"srsx/test/kit/tlstest"
	"srsx/test/kit/waittest"
)

// wiretap keeps all bytes that pass its ports, in both directions.
type wiretap struct {
	mu   sync.Mutex
	seen bytes.Buffer
}

func (w *wiretap) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()

	return w.seen.Write(b)
}

func (w *wiretap) has(text string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()

	return bytes.Contains(w.seen.Bytes(), []byte(text))
}

// before returns the address of a port that leads to target.
func (w *wiretap) before(t *testing.T, target string) string {
	t.Helper()

	ln, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })

	pass := func(to, from net.Conn) {
		_, _ = io.Copy(to, io.TeeReader(from, w))
		_ = to.Close()
	}

	go func() {
		for near, err := ln.Accept(); err == nil; near, err = ln.Accept() {
			far, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", target)
			if err != nil {
				_ = near.Close()
				continue
			}

			go pass(near, far)
			go pass(far, near)
		}
	}()

	return ln.Addr().String()
}

func issueFor(t *testing.T, ca *tlstest.CA, name string) (file string) {
	t.Helper()

	file = filepath.Join(t.TempDir(), "cert.pem")
	ca.Issue(t, file, name)

	return file
}

// The proxy takes plain clients too, so a connection that forgets TLS works, and shows in the capture.
func TestNoKeyAndNoFrameIsReadableOnAnEncryptedLink(t *testing.T) {
	t.Parallel()

	ca := tlstest.NewCA(t)
	for _, hasTLS := range []bool{true, false} {
		t.Run(fmt.Sprint("tls=", hasTLS), func(t *testing.T) {
			t.Parallel()

			proxy := peertest.Start(t, peertest.Options{Flags: []string{"-cert", issueFor(t, ca, "127.0.0.1")}, Config: edgeTokens})
			origintest.Start(t, origintest.Config{Register: proxy.Register()})
			proxy.AwaitOrigins(t, 1)

			var tap wiretap
			edge := peertest.Start(t, peertest.Options{
				Node: "edge", Flags: []string{"-role", "edge", "-upstream-ca", ca.File, "-upstream-token", edgeSecret},
				Config: fmt.Sprintf("origins: [{id: far, tls: %t, send_proxy: true, rtmp: %q, http: %q, api: %q, rtc: %q}]",
					hasTLS, tap.before(t, proxy.RTMP), tap.before(t, proxy.HTTP), tap.before(t, proxy.API), proxy.RTC),
			})

			const name = "cam?key=of-the-encoder"
			publishPattern(t, edge.RTMP, name)
			if err := follow(watchFLV(t, edge, "cam"), name, 25); err != nil {
				t.Errorf("FLV: %v", err)
			}
			for _, file := range []string{"cam.ts", "cam.m3u8"} {
				waittest.Eventually(t, file, func() bool { return statusAt(t, "http://"+edge.HTTP+"/live/"+file) == http.StatusOK })
			}

			rtctest.Start(t, rtctest.Config{Server: "browsers", Register: proxy.Register()})
			proxy.AwaitOrigins(t, 2)
			callThrough(t, edge)

			frame := string(rune(len(name))) + name // as in each frame of the pattern
			for _, text := range []string{"key=of-the-encoder", "key=of-the-browser", edgeSecret, frame, "#EXTM3U", "a=ice-pwd", "HTTP/1.1", "tcUrl"} {
				if tap.has(text) == hasTLS {
					t.Errorf("%q is readable: %t", text, hasTLS)
				}
			}
			if !tap.has("\r\nQUIT\n") {
				t.Error("no PROXY header came in clear")
			}

			if hasTLS {
				requireReadableProtocolsRefused(t, edge)
			}
		})
	}
}

// callThrough publishes by WHIP, plays by WHEP, and deletes both sessions.
func callThrough(t *testing.T, edge *peertest.Peer) {
	t.Helper()

	at := func(path string) rtctest.Dial {
		return rtctest.Dial{URL: "http://" + edge.API + strings.Replace(path, "cam", "call", 1)}
	}

	publisher := rtctest.Publish(t, at(whip+"&key=of-the-browser"))
	viewer := rtctest.Play(t, at(whep))
	requireUnbroken(t, viewer, 20)
	requireDeleted(t, viewer, publisher)
}

func requireReadableProtocolsRefused(t *testing.T, edge *peertest.Peer) {
	t.Helper()

	for _, path := range []string{whep + "&encrypt=false", whep + "&dtls=false"} {
		_, err := rtctest.TryPlay(t, rtctest.Dial{URL: "http://" + edge.API + path})
		if err == nil || !strings.Contains(err.Error(), "encrypted link") {
			t.Errorf("%s: %v; want a refusal that names the link", path, err)
		}
	}

	if viewerKinds(t, edge)["SRT"].play("a=b") == nil {
		t.Error("an SRT viewer is connected")
	}
	waittest.Eventually(t, "the reason for SRT", func() bool { return strings.Contains(edge.Output(), "SRT cannot cross the encrypted link") })
}

func TestUpstreamIsDownWithTheCauseOfItsTLSFailure(t *testing.T) {
	t.Parallel()

	ca := tlstest.NewCA(t)
	for cause, c := range map[string]struct {
		upstream []string
		hasTLS   bool
	}{
		"name its CA with -upstream-ca":      {[]string{"-cert", issueFor(t, tlstest.NewCA(t), "127.0.0.1")}, true},
		"valid for 127.0.0.2, not 127.0.0.1": {[]string{"-cert", issueFor(t, ca, "127.0.0.2")}, true},
		"may not offer TLS":                  {nil, true},
		"takes only TLS":                     {[]string{"-cert", issueFor(t, ca, "127.0.0.1"), "-tls-only", "rtmp,http,api"}, false},
	} {
		t.Run(cause, func(t *testing.T) {
			t.Parallel()

			// Upstream starts late, so it is down for another cause first.
			ports := peertest.FreePorts(t)
			edge := peertest.Start(t, peertest.Options{
				Node: "edge", Flags: []string{"-role", "edge", "-upstream-ca", ca.File, "-origin-ttl", "3s"},
				Config: fmt.Sprintf("origins: [{id: far, tls: %t, rtmp: %q, http: %q, api: %q}]", c.hasTLS, ports.RTMP, ports.HTTP, ports.API),
			})
			waittest.Eventually(t, "upstream is down", func() bool { return edge.Origins(t)["far"].State == "down" })
			peertest.Start(t, peertest.Options{Ports: ports, Flags: c.upstream})

			for _, command := range []string{"origin list", "doctor"} {
				waittest.Within(t, time.Minute, command+" names the cause", func() bool {
					stdout, stderr, _ := edge.CLI(t, strings.Fields(command)...)
					return strings.Contains(stdout+stderr, "far is down") && strings.Contains(stdout+stderr, cause)
				})
			}
		})
	}
}

func TestSettingsThatLeaveALinkReadableAreRefused(t *testing.T) {
	t.Parallel()

	withOrigin := func(keys string) []string {
		return []string{"-config", agenttest.WriteFile(t, "origins: [{id: far, address: a.test, tls: true"+keys+"}]")}
	}

	for want, flags := range map[string][]string{
		"b.test would be plain":        {"-upstream", "tls://a.test,b.test"},
		"a.test would be plain":        {"-upstream", "a.test", "-upstream-ca", tlstest.NewCA(t).File},
		"neither HOST nor tls://HOST":  {"-upstream", "https://a.test"},
		"upstream-ca: ":                {"-upstream", "tls://a.test", "-upstream-ca", agenttest.WriteFile(t, "no PEM")},
		"cannot be used with tls":      withOrigin(", rtmp: 1936, srt: 10080"),
		"a heartbeat names only plain": withOrigin(""),
	} {
		_, stderr, code := peertest.CLI(t, nil, append([]string{"agent", "-check"}, flags...)...)
		if code == 0 || !strings.Contains(stderr, want) {
			t.Errorf("%q: exit code %d, %q; want %q", flags, code, stderr, want)
		}
	}
}

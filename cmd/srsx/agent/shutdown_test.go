package agent_test

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"srsx/cmd/srsx/command"
	"srsx/cmd/srsx/config"
	"srsx/proxy"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/waittest"
)

// withEncoder is a peer with one origin, o1, and an encoder at live/one.
func withEncoder(t *testing.T, o agenttest.Options) (*agenttest.Peer, *agenttest.Publisher) {
	t.Helper()
	p := agenttest.Start(t, o)
	p.StartOrigin(t, origintest.Config{Server: "o1"})
	return p, p.Publish(t, "one")
}

func TestShutdownKeepsSessionsAndRefusesNewOnes(t *testing.T) {
	t.Parallel()
	p, encoder := withEncoder(t, agenttest.Options{})
	player := p.Play(t, "one")
	p.StopWith(t, syscall.SIGTERM)
	if sessions := p.Logged("stopping")[0]["sessions"]; sessions != 2.0 {
		t.Errorf("stopping with %v sessions; want 2", sessions)
	}
	for _, addr := range []string{p.RTMP, p.HTTP} {
		if conn, err := net.Dial("tcp", addr); err == nil {
			_ = conn.Close()
			t.Errorf("%s still accepts", addr)
		}
	}
	if status, body := p.Local().Call(t, "GET", "/readyz", ""); status != http.StatusServiceUnavailable || !strings.Contains(body, "draining") {
		t.Errorf("readyz = %d %s; want 503 for draining", status, body)
	}
	if status, _ := p.Local().Call(t, "GET", "/livez", ""); status != http.StatusOK {
		t.Errorf("livez = %d; want 200", status)
	}
	agenttest.RequireFrames(t, player, "one")
	player.Close()
	requireRunning(t, p)
	encoder.Stop()
	if code := p.Wait(t); code != command.ExitOK {
		t.Errorf("exit code = %d; want %d: no session was cut", code, command.ExitOK)
	}
	if len(p.Logged("grace time is over")) != 0 {
		t.Error("the grace time was logged as over, though the last session ended by itself")
	}
}

// HLS viewers need new connections to continue.
func TestShutdownKeepsHLSViewers(t *testing.T) {
	t.Parallel()
	for _, cache := range []string{"off", "1MB"} {
		p, encoder := withEncoder(t, agenttest.Options{Flags: []string{"-edge-cache", cache}})
		viewer := viewerAt(p, "127.0.0.1")
		remote := viewerAt(p, "127.0.0.2")
		viewer.requireHLS(t)
		p.StopWith(t, syscall.SIGTERM)
		viewer.requireHLS(t)
		response, err := remote.Get("http://" + p.HTTP + "/live/one.m3u8")
		if err != nil {
			t.Fatalf("cache %s: a new viewer: %v", cache, err)
		}
		_ = response.Body.Close()
		if response.StatusCode != http.StatusServiceUnavailable || response.Header.Get("Retry-After") == "" || !response.Close {
			t.Errorf("cache %s: a new viewer gets %d %v; want 503, to try again by another connection", cache, response.StatusCode, response.Header)
		}
		requireRunning(t, p)
		encoder.Stop()
		p.Signals <- syscall.SIGTERM
		p.Wait(t)
	}
}

// hlsViewer plays live/one with a new connection for each request.
type hlsViewer struct {
	http.Client
	peer *agenttest.Peer
}

func viewerAt(p *agenttest.Peer, addr string) *hlsViewer {
	from := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(addr)}}
	return &hlsViewer{http.Client{Transport: &http.Transport{DialContext: from.DialContext, DisableKeepAlives: true}, Timeout: agenttest.Timeout}, p}
}

// requireHLS follows the playlists and reads a segment.
func (v *hlsViewer) requireHLS(t *testing.T) {
	t.Helper()
	at := &url.URL{Scheme: "http", Host: v.peer.HTTP, Path: "/live/one.m3u8"}
	for strings.HasSuffix(at.Path, ".m3u8") {
		playlist := strings.TrimSpace(v.read(t, at.String()))
		next, err := at.Parse(playlist[strings.LastIndexByte(playlist, '\n')+1:])
		if err != nil {
			t.Fatal(err)
		}
		at = next
	}
	if v.read(t, at.String()) == "" {
		t.Errorf("%s is empty", at)
	}
}

func (v *hlsViewer) read(t *testing.T, address string) string {
	t.Helper()
	response, err := v.Get(address)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("%s: %d %s, %v", address, response.StatusCode, body, err)
	}
	return string(body)
}

func TestClientsAreAcceptedDuringDrainDelay(t *testing.T) {
	t.Parallel()
	p, encoder := withEncoder(t, agenttest.Options{Env: map[string]string{"PROXY_DRAIN_DELAY": "6s"}})
	for range 2 {
		if status, _ := p.Local().Call(t, "GET", "/readyz", ""); status != http.StatusOK {
			t.Fatalf("readyz = %d; want 200", status)
		}
	}
	p.Signals <- syscall.SIGTERM
	waittest.Eventually(t, "readyz fails", func() bool {
		status, _ := p.Local().Call(t, "GET", "/readyz", "")
		return status == http.StatusServiceUnavailable
	})
	late := p.Play(t, "one")
	if len(p.Logged("stopping")) != 0 {
		t.Fatal("the delay was over before a client could come")
	}
	agenttest.RequireFrames(t, late, "one")
	waittest.Eventually(t, "the peer stops accepting", func() bool { return len(p.Logged("stopping")) == 1 })
	late.Close()
	encoder.Stop()
	if code := p.Wait(t); code != command.ExitOK {
		t.Errorf("exit code = %d; want %d", code, command.ExitOK)
	}
}

func TestOnlyTheHolderOfTheSharedAddressStopsAtOnce(t *testing.T) {
	t.Parallel()

	env := map[string]string{"PROXY_DRAIN_DELAY": "10m", "PROXY_GRACE_QUIT_TIMEOUT": "20m", "PROXY_FORCE_QUIT_TIMEOUT": "30m"}
	for address, message := range map[string]string{"127.0.0.1": "ended", "192.0.2.100": "draining"} {
		p, _ := withEncoder(t, agenttest.Options{Env: env})
		for range 2 {
			p.Local().Call(t, "GET", "/readyz?shared-address="+address, "")
		}

		p.Signals <- syscall.SIGTERM
		waittest.Eventually(t, "the peer logs "+message, func() bool { return len(p.Logged(message)) == 1 })
		if message == "draining" {
			p.Signals <- syscall.SIGTERM
		}

		p.Wait(t)
	}
}

func requireRunning(t *testing.T, p *agenttest.Peer) {
	t.Helper()
	select {
	case <-p.Done:
		t.Fatal("the process ended with a session open")
	default:
	}
}

func TestShutdownRefusesSessionsOnOpenConnections(t *testing.T) {
	t.Parallel()
	p, encoder := withEncoder(t, agenttest.Options{})
	early, err := p.Connect(t, "")
	if err != nil {
		t.Fatal(err)
	}
	defer early.Close()
	p.StopWith(t, syscall.SIGTERM)
	if err := early.Publish("late"); agenttest.RefusalCode(err) != "NetStream.Publish.Rejected" {
		t.Errorf("publish while stopping = %v; want it rejected", err)
	}
	encoder.Stop()
	p.Wait(t)
}

func TestGraceTimeoutEndsAndLogsSessions(t *testing.T) {
	t.Parallel()
	p, encoder := withEncoder(t, agenttest.Options{Env: map[string]string{"PROXY_GRACE_QUIT_TIMEOUT": "200ms"}})
	p.StopWith(t, syscall.SIGINT)
	if code := p.Wait(t); code != command.ExitOK {
		t.Errorf("exit code = %d; want %d", code, command.ExitOK)
	}
	<-encoder.Done
	over := p.Logged("grace time is over")
	if len(over) != 1 || over[0]["sessions"] != 1.0 {
		t.Fatalf("log of what remains = %v; want one session", over)
	}
	if by, _ := over[0]["by_origin"].(map[string]any); by["o1"] != 1.0 {
		t.Errorf("by origin = %v; want one on o1", over[0]["by_origin"])
	}
	if ended := p.Logged("session ended"); len(ended) != 1 || ended[0]["reason"] != proxy.ErrShutdown.Error() {
		t.Errorf("session ended: %v; want the reason %q", ended, proxy.ErrShutdown)
	}
}

func TestASecondSignalEndsAtOnce(t *testing.T) {
	t.Parallel()
	p, _ := withEncoder(t, agenttest.Options{})
	p.StopWith(t, syscall.SIGTERM)
	p.Signals <- syscall.SIGHUP // does not count as a second signal
	waittest.Eventually(t, "an answer to SIGHUP", func() bool { return len(p.Logged("configuration not reloaded")) == 1 })
	requireRunning(t, p)
	p.Signals <- syscall.SIGTERM
	code := p.Wait(t)
	if code != command.ExitFailed || !strings.HasSuffix(p.Log.String(), "srsx: ended at once by a second signal\n") {
		t.Errorf("exit code = %d; want %d and the reason in the last line", code, command.ExitFailed)
	}
}

func TestForceTimeoutEndsTheProcess(t *testing.T) {
	t.Parallel()
	p, _ := withEncoder(t, agenttest.Options{Env: map[string]string{
		"PROXY_GRACE_QUIT_TIMEOUT": "300ms", "PROXY_FORCE_QUIT_TIMEOUT": "300ms",
	}})
	p.StopWith(t, syscall.SIGTERM)
	code := p.Wait(t)
	if code != command.ExitFailed || !strings.HasSuffix(p.Log.String(), "srsx: ended by PROXY_FORCE_QUIT_TIMEOUT\n") {
		t.Errorf("exit code = %d; want %d and the reason in the last line", code, command.ExitFailed)
	}
}

func TestTwoProcessesDoNotShareADataDirectory(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	agenttest.Start(t, agenttest.Options{Flags: []string{"-data-dir", dir}})
	code, _, errs := agenttest.Run("agent", "-rtmp", "off", "-http", "off", "-api", "off", "-rtc", "off", "-srt", "off", "-system-api", "off", "-data-dir", dir)
	agenttest.RequireOneLine(t, "second process", code, command.ExitFailed, errs, "-data-dir", "used by another process")
}

func TestNodeNameIsSaved(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	name := func(flags ...string) string {
		t.Helper()
		ctx, cancel := context.WithCancel(t.Context())
		cancel() // it starts and ends at once
		var log proxytest.Log
		agenttest.Main(ctx, command.Process{
			Args: append([]string{"srsx", "agent", "-rtmp", "off", "-http", "off", "-api", "off", "-rtc", "off", "-srt", "off", "-system-api", "off", "-data-dir", dir}, flags...),
			Env:  agenttest.NoEnv, Stdout: &log, Stderr: &log,
		})
		saved, err := os.ReadFile(filepath.Join(dir, "node-name"))
		if err != nil {
			t.Fatalf("%v\n%s", err, &log)
		}
		return strings.TrimSpace(string(saved))
	}
	if host, err := os.Hostname(); err == nil && config.CheckName(host) == nil && name() != host {
		t.Errorf("name = %s; want the host's, %s", name(), host)
	}
	if got := name("-node", "given"); got != "given" {
		t.Errorf("name = %s; want the one given", got)
	}
	if got := name(); got != "given" {
		t.Errorf("name after a start without -node = %s; want the saved one", got)
	}
}

// TestMain also checks that their goroutines end.
func TestShutdownClosesIdleConnections(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	var silent []net.Conn
	for _, addr := range []string{p.RTMP, p.HTTP, p.System, p.RTMP} {
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		silent = append(silent, conn)
	}
	idle, err := mediatest.Dial(t.Context(), mediatest.Target{Addr: p.RTMP, TCURL: "rtmp://h/live"})
	if err != nil {
		t.Fatal(err)
	}
	defer idle.Close()
	p.Signals <- syscall.SIGTERM
	if code := p.Wait(t); code != command.ExitOK {
		t.Errorf("exit code = %d; want %d", code, command.ExitOK)
	}
	for _, conn := range silent {
		if _, err := conn.Read(make([]byte, 1)); err == nil {
			t.Error("a silent connection got bytes")
		}
	}
}

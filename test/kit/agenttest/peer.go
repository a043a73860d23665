// Package agenttest runs peers and commands inside the test's process. Package peertest runs the
// real binary instead.
package agenttest

import (
	"context"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"srsx/cmd/srsx/command"
	"srsx/proxy/panics"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/waittest"
)

// Timeout is long enough for a busy machine.
const Timeout = proxytest.Timeout

// Options add to the defaults of a test peer, which listens on free loopback ports.
type Options struct {
	Panics uint64 // that the test causes; any other fails it
	// CheckTimeout slows the verdict that an origin hangs, for a test that needs a stream to stay where it is.
	CheckTimeout time.Duration

	// Defaults keeps the peer from trusting loopback, from where most tests name their clients as a proxy does.
	Defaults bool

	Version string // default: dev

	Flags  []string
	Env    map[string]string
	Config string // YAML
}

// Peer is "srsx agent" in this process.
type Peer struct {
	RTMP, HTTP, API, System string // host:port; empty: off

	Signals     chan os.Signal
	Log, Stdout *proxytest.Log
	configFile  string
	Done        chan struct{}
	code        int // set before Done is closed
}

// Start runs a peer until the test ends, and waits until it is ready.
func Start(t *testing.T, o Options) *Peer {
	t.Helper()
	p := launch(t, o)
	waittest.Eventually(t, "the peer serves", func() bool {
		select {
		case <-p.Done:
			t.Fatalf("the peer ended with %d:\n%s", p.code, p.Log)
		default:
		}
		return len(p.Logged("ready")) > 0
	})
	p.RTMP, p.HTTP, p.API, p.System = p.AddrOf("rtmp"), p.AddrOf("http"), p.AddrOf("api"), p.AddrOf("system-api")
	return p
}

func launch(t *testing.T, o Options) *Peer {
	t.Helper()
	dir := t.TempDir()
	p := &Peer{
		Signals: make(chan os.Signal, 4), Log: &proxytest.Log{}, Stdout: &proxytest.Log{},
		Done: make(chan struct{}), configFile: filepath.Join(dir, "srsx.yaml"),
	}
	if o.Config != "" {
		p.WriteConfig(t, o.Config)
		o.Flags = append(o.Flags, "-config", p.configFile)
	}
	env := map[string]string{"PROXY_DRAIN_DELAY": "0"}
	if !o.Defaults && !strings.Contains(o.Config, "trusted:") { // a variable would win over the file
		env["PROXY_TRUSTED"] = "127.0.0.0/8,::1"
	}
	maps.Copy(env, o.Env)

	const free = "127.0.0.1:0"
	args := append([]string{
		"srsx", "agent", "-rtmp", free, "-http", free, "-api", free, "-system-api", free, "-rtc", free, "-srt", free,
		"-data-dir", filepath.Join(dir, "data"), "-node", "peer1", "-slow-start", "0",
	}, o.Flags...)
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		defer close(p.Done)
		p.code = Main(ctx, command.Process{
			Args: args, Env: Env(env), Environ: environOf(env), Stdout: p.Stdout, Stderr: p.Log, Signals: p.Signals,
			CheckTimeout: o.CheckTimeout, Version: o.Version,
		})
	}()
	expectedPanics := panics.Count() + o.Panics
	t.Cleanup(func() {
		cancel()
		<-p.Done
		if panics.Count() != expectedPanics {
			t.Errorf("the process has recovered from %d panics; want %d", panics.Count(), expectedPanics)
		}
		if t.Failed() {
			t.Logf("log of the peer:\n%s", p.Log)
		}
	})
	return p
}

// WriteConfig replaces the configuration file.
func (p *Peer) WriteConfig(t *testing.T, text string) {
	t.Helper()
	if err := os.WriteFile(p.configFile, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// Logged returns the log lines with a message.
func (p *Peer) Logged(message string) []map[string]any {
	var found []map[string]any
	for line := range strings.Lines(p.Log.String()) {
		var fields map[string]any
		if strings.Contains(line, message) && json.Unmarshal([]byte(line), &fields) == nil && fields["msg"] == message {
			found = append(found, fields)
		}
	}
	return found
}

// AddrOf returns the address of a listener.
func (p *Peer) AddrOf(flag string) string {
	for _, line := range p.Logged("listening") {
		if addr, ok := line["addr"].(string); ok && line["for"] == flag {
			return addr
		}
	}
	return ""
}

// Wait waits for the peer to exit and returns its exit code.
func (p *Peer) Wait(t *testing.T) int {
	t.Helper()
	select {
	case <-p.Done:
		return p.code
	case <-time.After(Timeout):
		t.Fatalf("still running after %s", Timeout)
		return 0
	}
}

// StopWith sends a signal and waits until the peer refuses new sessions.
func (p *Peer) StopWith(t *testing.T, s os.Signal) {
	t.Helper()
	p.Signals <- s
	waittest.Eventually(t, "the peer stops", func() bool { return len(p.Logged("stopping")) == 1 })
}

// ReloadWith rewrites the configuration, sends SIGHUP and returns the next log line with message.
func (p *Peer) ReloadWith(t *testing.T, config, message string) map[string]any {
	t.Helper()
	before := len(p.Logged(message))
	p.WriteConfig(t, config)
	p.Signals <- syscall.SIGHUP
	waittest.Eventually(t, message, func() bool { return len(p.Logged(message)) > before })
	return p.Logged(message)[before]
}

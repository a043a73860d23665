package port_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
	"uuid"

	"srsx/cluster/transport/keyring"
	"srsx/cluster/transport/port"
	"srsx/test/kit/waittest"
)

const waitTimeout = 10 * time.Second // generous, for a loaded machine

// logBuffer collects log lines.
type logBuffer struct {
	mu    sync.Mutex
	lines strings.Builder
}

func (j *logBuffer) Write(b []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.lines.Write(b)
}

func (j *logBuffer) String() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.lines.String()
}

func (j *logBuffer) logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(j, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

// peer is a port that serves until the test ends, and what it has logged.
type peer struct {
	*port.Port
	id  string
	log *logBuffer
}

func (p *peer) target() port.Target { return port.Target{ID: p.id, Addr: p.Addr().String()} }

// start opens a port of the cluster "test" that echoes on RPC connections.
func start(t *testing.T, name string, changes ...func(*port.Config)) *peer {
	t.Helper()
	p := open(t, name, changes...)
	serve(t, p)
	return p
}

func open(tb testing.TB, name string, changes ...func(*port.Config)) *peer {
	tb.Helper()
	log := &logBuffer{}
	config := port.Config{
		NodeID: uuid.New().String(), NodeName: name, ClusterName: "test",
		HandshakeTimeout: waitTimeout, ProbeTimeout: waittest.Short, Log: log.logger(),
	}
	for _, change := range changes {
		change(&config)
	}
	p, err := port.Listen(tb.Context(), "127.0.0.1:0", config)
	if err != nil {
		tb.Fatalf("Listen: %v", err)
	}
	tb.Cleanup(func() { _ = p.Close() })
	p.Handle(port.KindRPC, func(_ context.Context, c *port.Conn) {
		defer func() { _ = c.Close() }()
		_, _ = io.Copy(c, c)
	})
	return &peer{Port: p, id: config.NodeID, log: log}
}

func serve(tb testing.TB, p *peer) {
	tb.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	served := make(chan error, 1)
	go func() { served <- p.Serve(ctx) }()
	tb.Cleanup(func() {
		cancel()
		if err := <-served; err != nil {
			tb.Errorf("Serve = %v; want nil", err)
		}
	})
}

func ring(tb testing.TB, keys ...keyring.Key) *keyring.Ring {
	tb.Helper()
	r, err := keyring.Open(filepath.Join(tb.TempDir(), "keyring"), keys[0])
	if err != nil {
		tb.Fatal(err)
	}
	for _, k := range keys[1:] {
		if err := r.Install(k); err != nil {
			tb.Fatal(err)
		}
	}
	return r
}

func withKeys(r *keyring.Ring) func(*port.Config) {
	return func(c *port.Config) { c.Keys = r }
}

func withCluster(name, id string) func(*port.Config) {
	return func(c *port.Config) {
		c.ClusterName = name
		c.ClusterID = id
	}
}

func dial(t *testing.T, from *peer, kind port.Kind, to port.Target) *port.Conn {
	t.Helper()
	c, err := from.Dial(t.Context(), kind, to)
	if err != nil {
		t.Fatalf("Dial: %v", err)
	}
	t.Cleanup(func() { _ = c.Close() })
	_ = c.SetDeadline(time.Now().Add(waitTimeout))
	return c
}

// requireEcho fails unless text comes back on c.
func requireEcho(t *testing.T, c net.Conn, text string) {
	t.Helper()
	if err := echo(c, text); err != nil {
		t.Fatalf("echo: %v", err)
	}
}

func echo(c net.Conn, text string) error {
	if _, err := io.WriteString(c, text); err != nil {
		return err
	}
	got := make([]byte, len(text))
	if _, err := io.ReadFull(c, got); err != nil {
		return err
	}
	if string(got) != text {
		return errors.New("got other bytes back: " + string(got))
	}
	return nil
}

// requireEnd fails unless the connection ends on its own.
func requireEnd(t *testing.T, c net.Conn) {
	t.Helper()
	_ = c.SetReadDeadline(time.Now().Add(waitTimeout))
	if _, err := c.Read(make([]byte, 1)); err == nil || timedOut(err) {
		t.Fatalf("Read = %v; want the connection ended", err)
	}
}

func timedOut(err error) bool { return errors.Is(err, os.ErrDeadlineExceeded) }

// requireRefusal checks that the dial is refused and that both sides report the reason.
func requireRefusal(t *testing.T, from, to *peer, kind port.Kind, reason error, words ...string) {
	t.Helper()
	c, err := from.Dial(t.Context(), kind, port.Target{Addr: to.Addr().String()})
	if err == nil {
		_ = c.Close()
		t.Fatalf("Dial = nil; want %v", reason)
	}
	if !errors.Is(err, reason) {
		t.Fatalf("Dial = %v; want %v", err, reason)
	}
	words = append(words, reason.Error())
	for _, w := range words {
		if !strings.Contains(err.Error(), w) {
			t.Errorf("dialer's error lacks %s: %v", w, err)
		}
	}
	waittest.Eventually(t, "the acceptor logs the same", func() bool {
		for line := range strings.Lines(to.log.String()) {
			line = strings.ReplaceAll(line, `\"`, `"`)
			if !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(line, w) }) {
				return true
			}
		}
		return false
	})
}

//go:build full && linux

package netns_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"srsx/test/kit/netns"
)

// timeout is long enough for a busy machine.
const timeout = 30 * time.Second

// pair returns two hosts and the address of an echo server on the second.
func pair(t *testing.T) (a, b *netns.Host, addr string, received <-chan string) {
	t.Helper()
	n := netns.New(t)
	a = n.Host(t)
	b = n.Host(t)
	ln, err := b.Listen(t.Context(), "tcp", b.IP()+":7")
	if err != nil {
		t.Fatal(err)
	}
	incoming := make(chan string, 100)
	var served sync.WaitGroup
	t.Cleanup(func() { _ = ln.Close(); served.Wait() })
	served.Go(func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			served.Go(func() {
				defer conn.Close()
				defer context.AfterFunc(t.Context(), func() { _ = conn.Close() })() // the firewall may drop the FIN
				for buffer := make([]byte, 1); ; {
					if _, err := io.ReadFull(conn, buffer); err != nil {
						return
					}
					incoming <- string(buffer)
					_, _ = conn.Write(buffer)
				}
			})
		}
	})
	return a, b, ln.Addr().String(), incoming
}

// connect dials an address that should be reachable, with no timeout.
func connect(t *testing.T, from *netns.Host, addr string) net.Conn {
	t.Helper()
	conn, err := from.DialContext(t.Context(), "tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// dial dials an address that should be unreachable, with a short timeout.
func dial(t *testing.T, from *netns.Host, addr string) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	conn, err := from.DialContext(ctx, "tcp", addr)
	if err == nil {
		_ = conn.Close()
	}
	return err
}

func echo(conn net.Conn, within time.Duration) error {
	if _, err := conn.Write([]byte("x")); err != nil {
		return err
	}
	if err := conn.SetReadDeadline(time.Now().Add(within)); err != nil {
		return err
	}
	_, err := io.ReadFull(conn, make([]byte, 1))
	return err
}

func TestFirewallsCutAndHeal(t *testing.T) {
	a, b, addr, _ := pair(t)
	conn := connect(t, a, addr)
	err := echo(conn, timeout)
	if err != nil {
		t.Fatalf("echo = %v; want hosts to reach each other", err)
	}
	for name, cut := range map[string]func(){
		"cut here": func() { a.Cut(t, b) }, "cut there": func() { b.Cut(t, a) },
		"drop inbound here": func() { a.DropIncoming(t, b) }, "drop inbound there": func() { b.DropIncoming(t, a) },
	} {
		cut()
		err = dial(t, a, addr)
		if !errors.Is(err, context.DeadlineExceeded) && !os.IsTimeout(err) {
			t.Errorf("%s: dial = %v; want no answer", name, err)
		}
		a.Heal(t)
		b.Heal(t)
		err = echo(conn, timeout)
		if err != nil {
			t.Errorf("%s: echo = %v; want the connection to outlive it", name, err)
		}
	}
	a.Reset(t, b)
	_, err = conn.Read(make([]byte, 1))
	if !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("read = %v; want a reset without a write", err)
	}
	_, err = a.DialContext(t.Context(), "tcp", addr)
	if !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("dial = %v; want it refused", err)
	}
}

func TestInboundDropLetsOutboundPass(t *testing.T) {
	a, b, addr, received := pair(t)
	conn := connect(t, a, addr)
	a.DropIncoming(t, b)
	if err := echo(conn, 300*time.Millisecond); !os.IsTimeout(err) {
		t.Errorf("echo = %v; want no answer", err)
	}
	select {
	case <-received:
	case <-time.After(timeout):
		t.Error("the other host has received nothing")
	}
}

// A connection survives the start and end of a delay, and writes larger than a packet pass.
func TestDelayAddsLatency(t *testing.T) {
	a, b, addr, _ := pair(t)
	conn := connect(t, a, addr)
	const by = 50 * time.Millisecond
	end := b.Delay(t, by)
	began := time.Now()
	if err := echo(conn, timeout); err != nil {
		t.Fatalf("echo = %v; want it late", err)
	}
	if took := time.Since(began); took < 2*by {
		t.Errorf("echo took %v; want %v at least", took, 2*by)
	}
	requireWhole(t, a, b)
	end()
	requireWhole(t, a, b)
	if err := echo(conn, timeout); err != nil {
		t.Errorf("echo after the end = %v", err)
	}
}

// requireWhole checks that a transfer larger than any queue arrives intact.
func requireWhole(t *testing.T, from, to *netns.Host) {
	t.Helper()
	ln, err := to.Listen(t.Context(), "tcp", to.IP()+":0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	sent := bytes.Repeat([]byte("0123456789abcdef"), 64<<10)
	var sending sync.WaitGroup
	defer sending.Wait()
	sending.Go(func() {
		out, dialErr := from.DialContext(t.Context(), "tcp", ln.Addr().String())
		if dialErr != nil {
			t.Error(dialErr)
			return
		}
		defer out.Close()
		if _, writeErr := out.Write(sent); writeErr != nil {
			t.Error(writeErr)
		}
	})
	conn, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if got, err := io.ReadAll(conn); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("%d bytes arrived, %v; want all %d, unchanged", len(got), err, len(sent))
	}
}

func TestLoseDropsTheGivenPercentage(t *testing.T) {
	n := netns.New(t)
	a := n.Host(t)
	b := n.Host(t)
	port, err := b.ListenPacket(t.Context(), b.IP()+":7")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = port.Close() }()
	conn, err := a.DialContext(t.Context(), "udp", port.LocalAddr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	// arrive sends packets, waits until none is in flight, and returns how many arrived.
	arrive := func(sent int, lost func(testing.TB) int) (n int) {
		t.Helper()
		before := lost(t)
		for range sent {
			if _, err := conn.Write([]byte("x")); err != nil {
				t.Fatal(err)
			}
		}
		for end := time.Now().Add(timeout); n+lost(t)-before < sent && time.Now().Before(end); {
			if err := port.SetReadDeadline(time.Now().Add(20 * time.Millisecond)); err != nil {
				t.Fatal(err)
			}
			for {
				if _, _, err := port.ReadFrom(make([]byte, 9)); err != nil {
					break
				}
				n++
			}
		}
		return n
	}
	none := func(testing.TB) int { return 0 }
	if got := arrive(100, none); got != 100 {
		t.Errorf("%d of 100 arrive; want all", got)
	}
	b.Lose(t, 30)
	if got := arrive(200, b.Lost) + arrive(200, b.Lost) + arrive(200, b.Lost); got < 360 || got > 480 { // 420, give or take 5 deviations
		t.Errorf("%d of 600 arrive; want 70 %%", got)
	} else if lost := b.Lost(t); lost != 600-got {
		t.Errorf("%d count as lost, and %d of 600 arrive", lost, got)
	}
	b.Heal(t)
	if got := arrive(100, none); got != 100 {
		t.Errorf("%d of 100 arrive; want all again", got)
	}
}

func TestProgramsRunAtTheirHost(t *testing.T) {
	n := netns.New(t)
	h := n.Host(t)
	n.Name(t, "peers", "10.77.0.8", "10.77.0.9")
	n.Name(t, "peers", h.IP())
	var out strings.Builder
	cmd := exec.Command("sh", "-c", "cat /etc/hosts; cat /proc/net/fib_trie")
	cmd.Stdout = &out
	cmd.Stderr = &out
	if err := h.Start(cmd); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil {
		t.Fatalf("%v: %s", err, out.String())
	}
	if !strings.Contains(out.String(), "-- "+h.IP()+"\n") {
		t.Errorf("routes = %s; want those of %s", out.String(), h.IP())
	}
	if want := h.IP() + " peers\n"; !strings.Contains(out.String(), want) || strings.Contains(out.String(), "10.77.0.9") {
		t.Errorf("hosts = %s; want %q alone", out.String(), want)
	}
}

func TestNamespacesDoNotLeak(t *testing.T) {
	before := spaces(t)
	t.Run("test", func(t *testing.T) {
		n := netns.New(t)
		n.Host(t)
		if len(spaces(t)) <= len(before) {
			t.Fatal("no namespace seen; want this test to notice them")
		}
	})
	if after := spaces(t); len(after) > len(before) {
		t.Errorf("namespaces = %v; want as before, %v", after, before)
	}
}

// spaces returns the network namespaces that this process keeps.
func spaces(t *testing.T) map[string]bool {
	t.Helper()
	files, err := filepath.Glob("/proc/self/fd/*")
	if err != nil {
		t.Fatal(err)
	}
	threads, err := filepath.Glob("/proc/self/task/*/ns/net")
	if err != nil {
		t.Fatal(err)
	}
	found := make(map[string]bool)
	for _, f := range append(files, threads...) {
		if to, err := os.Readlink(f); err == nil && strings.HasPrefix(to, "net:") {
			found[to] = true
		}
	}
	return found
}

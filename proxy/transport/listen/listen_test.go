package listen_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"srsx/proxy/inet"
	"srsx/proxy/transport/listen"
	"srsx/test/kit/proxytest"
)

func newListener(t *testing.T, config listen.Config) net.Listener {
	t.Helper()
	config.Name = "rtmp"
	ln, err := listen.TCP(t.Context(), "127.0.0.1:0", config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	return ln
}

func networks(t *testing.T, texts ...string) inet.Networks {
	t.Helper()
	n, err := inet.ParseNetworks(texts...)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// connect returns both ends of a connection after the client sent data.
func connect(t *testing.T, ln net.Listener, data string) (client, server net.Conn) {
	t.Helper()
	client, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	_, err = io.WriteString(client, data)
	if err != nil {
		t.Fatal(err)
	}
	server, err = ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Close() })
	_ = server.SetDeadline(time.Now().Add(proxytest.Timeout))
	return client, server
}

const (
	headerV1 = "PROXY TCP4 203.0.113.7 127.0.0.1 5555 1935\r\n"
	headerV2 = "\r\n\r\n\x00\r\nQUIT\n\x21\x11\x00\x0c\xcb\x00\x71\x07\x7f\x00\x00\x01\x15\xb3\x07\x8f"
)

func TestTrustedPeerNamesTheClient(t *testing.T) {
	ln := newListener(t, listen.Config{Trusted: networks(t, "127.0.0.0/8")})
	for name, header := range map[string]string{"v1": headerV1, "v2": headerV2} {
		t.Run(name, func(t *testing.T) {
			_, conn := connect(t, ln, header+"hello")
			if got := inet.AddrPortOf(conn.RemoteAddr()); got != netip.MustParseAddrPort("203.0.113.7:5555") {
				t.Errorf("RemoteAddr = %v; want 203.0.113.7:5555", got)
			}
			expect(t, conn, "hello")
			if _, ok := listen.TCPConn(conn); !ok {
				t.Error("no TCP connection below")
			}
		})
	}
}

func TestTrustedPeerMaySendNoHeader(t *testing.T) {
	ln := newListener(t, listen.Config{Trusted: networks(t, "127.0.0.1")})
	client, conn := connect(t, ln, "hello")
	if conn.RemoteAddr().String() != client.LocalAddr().String() {
		t.Errorf("RemoteAddr = %v; want %v", conn.RemoteAddr(), client.LocalAddr())
	}
	expect(t, conn, "hello")
}

func TestHeaderFromUntrustedPeerIsPlainData(t *testing.T) {
	ln := newListener(t, listen.Config{Trusted: networks(t, "10.0.0.0/8")})
	client, conn := connect(t, ln, headerV1)
	if conn.RemoteAddr().String() != client.LocalAddr().String() {
		t.Errorf("RemoteAddr = %v; want %v", conn.RemoteAddr(), client.LocalAddr())
	}
	expect(t, conn, headerV1)
	if _, ok := listen.TCPConn(conn); !ok {
		t.Error("no TCP connection below")
	}
}

func expect(t *testing.T, conn net.Conn, want string) {
	t.Helper()
	got := make([]byte, len(want))
	if _, err := io.ReadFull(conn, got); err != nil || string(got) != want {
		t.Errorf("read %q, %v; want %q", got, err, want)
	}
}

func TestBadHeaderEndsOnlyItsConnection(t *testing.T) {
	ln := newListener(t, listen.Config{Trusted: networks(t, "127.0.0.1")})
	for name, sent := range map[string]string{
		"garbage v1": "PROXY TCP4 nonsense\r\n",
		"endless v1": "PROXY " + strings.Repeat("x", 5000),
		"garbage v2": "\r\n\r\n\x00\r\nQUIT\nzzzzzzzzzzzzzzzz",
	} {
		t.Run(name, func(t *testing.T) {
			_, conn := connect(t, ln, sent)
			if _, err := io.ReadAll(conn); err == nil {
				t.Error("read succeeded; want the header's error")
			}
		})
	}
	_, conn := connect(t, ln, headerV1+"hello")
	expect(t, conn, "hello")
}

func TestHeaderTimeout(t *testing.T) {
	ln := newListener(t, listen.Config{Trusted: networks(t, "127.0.0.1"), HeaderTimeout: 30 * time.Millisecond})
	for _, sent := range []string{"", "PRO"} {
		client, conn := connect(t, ln, sent)
		_ = conn.SetDeadline(time.Time{})
		addr := make(chan net.Addr, 1)
		go func() { addr <- conn.RemoteAddr() }()
		select {
		case got := <-addr:
			if got.String() != client.LocalAddr().String() {
				t.Errorf("RemoteAddr = %v; want the peer's own", got)
			}
		case <-time.After(proxytest.Timeout):
			t.Fatal("RemoteAddr waits for ever")
		}
	}
}

func TestConnectionsOverTheLimitAreClosed(t *testing.T) {
	ln := newListener(t, listen.Config{MaxConnsPerAddr: 2})
	accepted := make(chan net.Conn, 100)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			accepted <- conn
		}
	}()
	var clients []net.Conn
	for range 50 {
		client, err := net.Dial("tcp", ln.Addr().String())
		if err != nil {
			continue // reset before the dial was done: refused as well
		}
		defer client.Close()
		clients = append(clients, client)
	}
	first := <-accepted
	second := <-accepted
	for _, client := range clients[2:] {
		_ = client.SetReadDeadline(time.Now().Add(proxytest.Timeout))
		_, err := client.Read(make([]byte, 1))
		if netErr := net.Error(nil); err == nil || (errors.As(err, &netErr) && netErr.Timeout()) {
			t.Fatalf("read of a refused connection = %v; want it closed", err)
		}
	}
	_ = first.Close()
	_ = first.Close() // counts once
	client, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	select {
	case third := <-accepted:
		_ = third.Close()
	case <-time.After(proxytest.Timeout):
		t.Fatal("no room after a connection was closed")
	}
	_ = second.Close()
	_ = ln.Close()
	<-done
	if len(accepted) != 0 {
		t.Errorf("%d connections beyond the limit", len(accepted))
	}
}

func TestPortInUseError(t *testing.T) {
	ln := newListener(t, listen.Config{})
	_, err := listen.TCP(context.Background(), ln.Addr().String(), listen.Config{Name: "rtmp"})
	want := "listen rtmp " + ln.Addr().String() + ": address already in use"
	if err == nil || err.Error() != want {
		t.Errorf("Listen = %v; want %s", err, want)
	}
}

func TestAcceptEndsWhenClosed(t *testing.T) {
	ln := newListener(t, listen.Config{})
	_ = ln.Close()
	if _, err := ln.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("Accept = %v; want net.ErrClosed", err)
	}
}

func TestConnectionRateLimit(t *testing.T) {
	for name, config := range map[string]listen.Config{
		"in total":    {ConnRate: 0.01, Trusted: networks(t, "127.0.0.1")}, // a burst of one
		"per address": {ConnRatePerAddr: 0.01},
	} {
		ln := newListener(t, config)
		go func() {
			for {
				conn, err := ln.Accept()
				if err != nil {
					return
				}
				_, _ = io.CopyN(conn, conn, 5)
				_ = conn.Close()
			}
		}()
		served := 0
		for range 5 { // the next token takes 100 s
			conn, err := net.Dial("tcp", ln.Addr().String())
			if err != nil {
				continue
			}
			_ = conn.SetDeadline(time.Now().Add(proxytest.Timeout))
			_, _ = io.WriteString(conn, "hello")
			if text, _ := io.ReadAll(conn); string(text) == "hello" {
				served++
			}
			_ = conn.Close()
		}
		if served != 1 {
			t.Errorf("%s: %d of 5 connections are served at once; want the one of the burst", name, served)
		}
	}
}

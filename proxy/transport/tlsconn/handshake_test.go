package tlsconn_test

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"srsx/proxy/transport/tlsconn"
	"srsx/test/kit/tlstest"
)

// oneAtATime returns a site with one turn. Each handshake calls during while it computes.
func oneAtATime(t *testing.T, during func(*tls.ClientHelloInfo)) *tlstest.Site {
	t.Helper()
	server, client := tlstest.Configs(t)
	server.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		during(hello)
		return nil, nil
	}
	return &tlstest.Site{Server: tlsconn.NewServer(tlsconn.Config{TLS: server, Turns: 1}), Client: client}
}

// stall starts a handshake, and returns when it is blocked in a callback that has called before.
func stall(t *testing.T, before func(*tls.ClientHelloInfo)) (site *tlstest.Site, resume func()) {
	t.Helper()
	first := make(chan bool, 1)
	blocked := make(chan struct{})
	release := make(chan struct{})
	first <- true
	close(first)
	site = oneAtATime(t, func(hello *tls.ClientHelloInfo) {
		if <-first {
			before(hello)
			close(blocked)
			<-release
		}
	})
	client, server := tcpPair(t)
	var running sync.WaitGroup
	running.Go(func() { site.Encrypt(t, client, server) })
	<-blocked
	return site, func() {
		close(release)
		running.Wait()
	}
}

func TestHandshakeWaitsForItsTurnUntilItsDeadline(t *testing.T) {
	site, resume := stall(t, func(*tls.ClientHelloInfo) {})
	client, server := tcpPair(t)
	var dialing sync.WaitGroup
	dialing.Go(func() { _ = tls.Client(client, site.Client).Handshake() })
	conn := site.Server.Handshake(server, server, time.Now().Add(300*time.Millisecond))
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) || conn.ConnectionState().HandshakeComplete {
		t.Errorf("a second handshake ran beside the first, or failed with %v", err)
	}
	_ = conn.Close()
	dialing.Wait()
	resume()
	far, near := connect(t, site)
	requireTransfer(t, near, far)
}

func TestCallbackThatEndsItsTurnHoldsUpNoOther(t *testing.T) {
	site, resume := stall(t, tlsconn.EndTurn)
	defer resume()
	far, near := connect(t, site)
	requireTransfer(t, near, far)
}

func TestClientThatStopsInItsHelloHoldsUpNoOther(t *testing.T) {
	site := oneAtATime(t, func(*tls.ClientHelloInfo) {})
	_, socket := tcpPair(t)
	slow, server := net.Pipe() // a write returns when the server has read it
	var waiting sync.WaitGroup
	waiting.Go(func() { site.Server.Handshake(server, socket, time.Now().Add(time.Hour)) })
	_, _ = slow.Write([]byte{22, 3})
	_, _ = slow.Write([]byte{1})
	far, near := connect(t, site)
	requireTransfer(t, near, far)
	_ = slow.Close()
	waiting.Wait()
}

func TestPlainHTTPClientIsToldToUseTLS(t *testing.T) {
	for first, want := range map[string]string{"GET / HTTP/1.1\r\n\r\n": "HTTP/1.0 400 ", "\x03rtmp handshake": ""} {
		client, server := tcpPair(t)
		_, _ = io.WriteString(client, first)
		conn := tlstest.NewSite(t).Server.Handshake(server, server, time.Now().Add(time.Minute))
		if _, err := conn.Write([]byte("media")); err == nil {
			t.Errorf("Write works after %q", first)
		}
		_ = conn.Close()
		if got, _ := io.ReadAll(client); !strings.HasPrefix(string(got), want) || (want == "" && len(got) > 0) {
			t.Errorf("the answer to %q is %q; want %q", first, got, want)
		}
	}
}

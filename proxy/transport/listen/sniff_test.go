package listen_test

import (
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"srsx/proxy/inet"
	"srsx/proxy/transport/certs"
	"srsx/proxy/transport/listen"
	"srsx/proxy/transport/tlsconn"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/tlstest"
)

// tlsConfigs returns matching server and client configurations.
func tlsConfigs(t *testing.T) (server *tlsconn.Server, client *tls.Config) {
	t.Helper()
	ca := tlstest.NewCA(t)
	file := filepath.Join(t.TempDir(), "cert.pem")
	ca.Issue(t, file, "media.example.com")
	store, err := certs.Open([]certs.File{{Cert: file, Key: file}}, nil, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return tlsconn.NewServer(tlsconn.Config{TLS: store.TLS()}), ca.Trust("media.example.com")
}

// echo returns one client's data and address to it.
func echo(t *testing.T, ln net.Listener) {
	t.Helper()
	conn, err := ln.Accept()
	if err != nil {
		t.Errorf("Accept = %v", err)
		return
	}
	defer conn.Close()
	data := make([]byte, 5)
	_, err = io.ReadFull(conn, data)
	if err == nil {
		_, err = io.WriteString(conn, string(data)+" from "+inet.AddrPortOf(conn.RemoteAddr()).Addr().String())
	}
	if err != nil {
		t.Errorf("echo: %v", err)
	}
}

func TestOnePortTakesPlainAndEncryptedClients(t *testing.T) {
	server, client := tlsConfigs(t)
	for name, trusted := range map[string]inet.Networks{"PROXY header": networks(t, "127.0.0.1"), "direct": nil} {
		ln := newListener(t, listen.Config{Trusted: trusted, TLS: server})
		for _, encrypt := range []bool{false, true, false} {
			done := make(chan struct{})
			go func() { defer close(done); echo(t, ln) }()
			conn, err := net.Dial("tcp", ln.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			want := "hello from 127.0.0.1"
			if trusted != nil {
				_, _ = io.WriteString(conn, headerV1)
				want = "hello from 203.0.113.7"
			}
			if encrypt {
				conn = tls.Client(conn, client)
			}
			_ = conn.SetDeadline(time.Now().Add(proxytest.Timeout))
			_, _ = io.WriteString(conn, "hello")
			if got, err := io.ReadAll(conn); string(got) != want {
				t.Errorf("%s, encrypted %t: answer %q, %v; want %q", name, encrypt, got, err, want)
			}
			_ = conn.Close()
			<-done
		}
	}
}

func TestTLSOnlyPortRefusesPlainClients(t *testing.T) {
	server, _ := tlsConfigs(t)
	ln := newListener(t, listen.Config{TLS: server, OnlyTLS: true})
	_, conn := connect(t, ln, "GET / HTTP/1.1\r\n\r\n")
	if _, err := conn.Read(make([]byte, 1)); !errors.As(err, new(tls.RecordHeaderError)) {
		t.Errorf("Read from a plain client = %v; want a TLS record error", err)
	}
}

// An accepted connection also outlives its listener.
func TestSilentClientBlocksNeitherAcceptNorClose(t *testing.T) {
	server, _ := tlsConfigs(t)
	ln := newListener(t, listen.Config{TLS: server, HeaderTimeout: time.Hour, Trusted: networks(t, "127.0.0.2")})
	silent, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	client, conn := connect(t, ln, "hello")
	err = ln.Close()
	if err != nil {
		t.Errorf("Close = %v", err)
	}
	_, err = ln.Accept()
	if !errors.Is(err, net.ErrClosed) {
		t.Errorf("Accept after Close = %v; want net.ErrClosed", err)
	}
	_ = silent.SetReadDeadline(time.Now().Add(proxytest.Timeout))
	_, err = silent.Read(make([]byte, 1))
	if errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the silent client's connection stays open")
	}
	_, _ = io.WriteString(client, " again")
	expect(t, conn, "hello again")
}

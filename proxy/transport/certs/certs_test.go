package certs_test

import (
	"crypto/tls"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"srsx/proxy/transport/certs"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/tlstest"
)

// shown returns the common name of the server's certificate, or the handshake error.
func shown(t *testing.T, config *tls.Config, client *tls.Config) string {
	t.Helper()
	ln, err := tls.Listen("tcp", "127.0.0.1:0", config)
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		server, failed := ln.Accept()
		if failed == nil {
			_, _ = server.Read(make([]byte, 1)) // runs the handshake
			_ = server.Close()
		}
	}()
	defer func() { _ = ln.Close(); <-done }()
	conn, err := tls.Dial("tcp", ln.Addr().String(), client)
	if err != nil {
		return err.Error()
	}
	defer func() { _ = conn.Close() }()
	return conn.ConnectionState().PeerCertificates[0].Subject.CommonName
}

func TestNameChoosesTheCertificate(t *testing.T) {
	ca := tlstest.NewCA(t)
	dir := t.TempDir()
	one := filepath.Join(dir, "one.pem")
	two := filepath.Join(dir, "two.pem")
	ca.Issue(t, one, "one.example.com", "127.0.0.1")
	ca.Issue(t, two, "*.two.example.com")
	store, err := certs.Open([]certs.File{{Cert: one, Key: one}, {Cert: two, Key: two}}, nil, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"one.example.com":   "one.example.com",
		"a.two.example.com": "*.two.example.com",
		"127.0.0.1":         "one.example.com",
		"three.example.com": "not three.example.com", // the client's error
	} {
		if got := shown(t, store.TLS(), ca.Trust(name)); !strings.Contains(got, want) {
			t.Errorf("server name %s gets %q; want %q", name, got, want)
		}
	}
	old := ca.Trust("one.example.com")
	old.MinVersion = tls.VersionTLS11
	old.MaxVersion = tls.VersionTLS11
	if got := shown(t, store.TLS(), old); !strings.Contains(got, "protocol version") {
		t.Errorf("a client of TLS 1.1 gets %q; want it refused", got)
	}
}

func TestChangedFileIsReloadedUnlessDamaged(t *testing.T) {
	ca := tlstest.NewCA(t)
	file := filepath.Join(t.TempDir(), "cert.pem")
	log := &proxytest.Log{}
	ca.Issue(t, file, "first.example.com", "media.example.com")
	store, err := certs.Open([]certs.File{{Cert: file, Key: file}}, nil, slog.New(slog.NewTextHandler(log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	config := store.TLS()
	client := ca.Trust("media.example.com")
	requireShown := func(want string) {
		t.Helper()
		if got := shown(t, config, client); got != want {
			t.Errorf("client gets %q; want %q", got, want)
		}
	}
	requireShown("first.example.com")
	ca.Issue(t, file, "second.example.com", "media.example.com")
	requireShown("second.example.com")
	if err := os.WriteFile(file, []byte("half a fi"), 0o600); err != nil {
		t.Fatal(err)
	}
	requireShown("second.example.com")
	requireShown("second.example.com")
	if n := len(log.Lines("the old one stays in use")); n != 1 {
		t.Errorf("a damaged file is logged %d times; want once", n)
	}
	ca.Issue(t, file, "third.example.com", "media.example.com")
	requireShown("third.example.com")
}

func TestOpenFailsOnAMissingFile(t *testing.T) {
	_, err := certs.Open([]certs.File{{Cert: "nowhere.pem", Key: "nowhere.pem"}}, nil, slog.New(slog.DiscardHandler))
	if err == nil || !strings.Contains(err.Error(), "nowhere.pem") {
		t.Errorf("Open = %v; want the name of the file", err)
	}
}

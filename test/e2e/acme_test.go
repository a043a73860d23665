//go:build full

package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"srsx/test/kit/peertest"
	"srsx/test/kit/tlstest"
	"srsx/test/kit/waittest"
)

// pebble is an ACME CA (RFC 8555) that resolves every name to this host.
type pebble struct {
	directory  string      // URL
	management string      // URL
	ca         *tlstest.CA // of its own server
}

// startPebble starts the CA. It validates challenges on these ports instead of 80 and 443.
func startPebble(t *testing.T, httpPort, tlsPort string) pebble {
	t.Helper()
	ports := peertest.FreePorts(t)
	ca := tlstest.NewCA(t)
	dir := t.TempDir()
	cert := filepath.Join(dir, "server.pem")
	ca.Issue(t, cert, "127.0.0.1")
	number := func(port string) int {
		n, err := strconv.Atoi(port)
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	config, err := json.Marshal(map[string]any{"pebble": map[string]any{
		"listenAddress": ports.HTTP, "managementListenAddress": ports.API, "certificate": cert, "privateKey": cert,
		"httpPort": number(httpPort), "tlsPort": number(tlsPort),
	}})
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "pebble.json")
	err = os.WriteFile(file, config, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	peertest.Run(t, peertest.Command{Path: toolPath(t, "pebble-challtestsrv"), Args: []string{
		"-defaultIPv4", "127.0.0.1", "-defaultIPv6", "", "-dnsserver", ports.SRT, "-management", ports.System,
		"-http01", "", "-https01", "", "-tlsalpn01", "", "-doh", "",
	}})
	peertest.Run(t, peertest.Command{
		Path: toolPath(t, "pebble"), Args: []string{"-config", file, "-dnsserver", ports.SRT}, Env: []string{"PEBBLE_VA_NOSLEEP=1"},
	})
	p := pebble{directory: "https://" + ports.HTTP + "/dir", management: "https://" + ports.API, ca: ca}
	waittest.Within(t, 30*time.Second, "pebble answers", func() bool { _, err := p.get(p.directory); return err == nil })
	return p
}

func (p pebble) get(url string) ([]byte, error) {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: p.ca.Trust("127.0.0.1")}, Timeout: 10 * time.Second}
	response, err := client.Get(url)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	return io.ReadAll(response.Body)
}

// A peer obtains a certificate by either challenge and reuses it after a restart.
func TestACMEGetsACertificate(t *testing.T) {
	t.Parallel()
	for name, reached := range map[string]struct{ http, tls bool }{"port 80": {http: true}, "port 443": {tls: true}} {
		t.Run(name, func(t *testing.T) {
			ports := peertest.FreePorts(t)
			closed := portOf(t, peertest.FreePorts(t).HTTP)
			httpPort := closed
			tlsPort := closed
			if reached.http {
				httpPort = portOf(t, ports.HTTP)
			}
			if reached.tls {
				tlsPort = portOf(t, ports.HTTP)
			}
			ca := startPebble(t, httpPort, tlsPort)
			options := peertest.Options{
				Ports: ports, DataDir: filepath.Join(t.TempDir(), "data"), Env: []string{"SSL_CERT_FILE=" + ca.ca.File},
				Flags: []string{"-acme", "media.example.com", "-acme-url", ca.directory},
			}
			peer := peertest.Start(t, options)
			first := awaitCertificate(t, peer, ca)
			peer.Signal(t, syscall.SIGTERM)
			if code := peer.Code(t, 30*time.Second); code != 0 {
				t.Errorf("the peer ended with %d", code)
			}
			if again := awaitCertificate(t, peertest.Start(t, options), ca); !again.Equal(first) {
				t.Error("after a restart the peer has got another certificate")
			}
		})
	}
}

func portOf(t *testing.T, addr string) string {
	t.Helper()
	_, port, err := net.SplitHostPort(addr)
	if err != nil {
		t.Fatal(err)
	}
	return port
}

// awaitCertificate waits until a client that trusts pebble trusts the peer, and returns its certificate.
func awaitCertificate(t *testing.T, peer *peertest.Peer, ca pebble) *x509.Certificate {
	t.Helper()
	root, err := ca.get(ca.management + "/roots/0")
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(root) {
		t.Fatalf("no root: %s", root)
	}
	var shown *x509.Certificate
	var last error
	defer func() {
		if t.Failed() {
			t.Logf("the last handshake: %v", last)
		}
	}()
	waittest.Within(t, time.Minute, "a certificate of the CA", func() bool {
		conn, err := tls.Dial("tcp", peer.HTTP, &tls.Config{RootCAs: roots, ServerName: "media.example.com"})
		last = err
		if err != nil {
			return false
		}
		shown = conn.ConnectionState().PeerCertificates[0]
		return conn.Close() == nil
	})
	return shown
}

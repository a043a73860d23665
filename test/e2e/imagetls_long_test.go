//go:build full && linux && long

package e2e

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"golang.org/x/crypto/x509roots/fallback/bundle"

	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// outsideServers are the addresses that a peer in the image verifies.
type outsideServers struct{ acme, hook, output, caFile string }

// runInImage starts a peer in the root folder of the image, and plays a stream, which calls the hook.
func runInImage(t *testing.T, root string, ports *peertest.Ports, s outsideServers) (peer *peertest.Peer, playStatus int) {
	t.Helper()
	config := fmt.Sprintf("hooks: {on_play: [%q]}\nchannels: [{name: live/show, inputs: [live/demo], outputs: ['rtmps://%s/live/out']}]", s.hook, s.output)
	writeInImage(t, root, "srsx.yaml", []byte(config))

	peer = &peertest.Peer{Ports: ports, Process: peertest.Run(t, peertest.Command{
		Path: toolPath(t, "chroot"), Env: []string{"SSL_CERT_FILE=" + s.caFile, "SSL_CERT_DIR="},
		Args: []string{
			"--userspec=65532:65532", root, "/srsx", "agent", "-dev", "-config", "/srsx.yaml", "-data-dir", "/data/" + filepath.Base(t.Name()),
			"-rtmp", ports.RTMP, "-http", ports.HTTP, "-system-api", ports.System, "-api", "off", "-rtc", "off", "-srt", "off",
			"-acme", "media.example.com", "-acme-url", s.acme,
		},
	})}
	peer.AwaitReady(t)

	response, err := http.Get("http://" + ports.HTTP + "/live/demo.flv")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	return peer, response.StatusCode
}

func writeInImage(t *testing.T, root, name string, content []byte) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(root, name), content, 0o644); err != nil {
		t.Fatal(err)
	}
}

// startAgreeingHook serves HTTPS with a certificate.
func startAgreeingHook(t *testing.T, cert tls.Certificate) *httptest.Server {
	t.Helper()
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "0") }))
	server.TLS = &tls.Config{Certificates: []tls.Certificate{cert}}
	server.StartTLS()
	t.Cleanup(server.Close)
	return server
}

// No test has the key of a public CA. But if a certificate names one as its issuer, the refusal shows
// whether the peer has found that CA and checked the signature.
func imageKnowsPublicCAs(t *testing.T, root string) {
	t.Helper()
	var issuer x509.Certificate
	for public := range bundle.Roots() {
		if ca, err := x509.ParseCertificate(public.Certificate); err == nil && ca.Subject.CommonName == "ISRG Root X1" {
			issuer.RawSubject = ca.RawSubject
		}
	}
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	leaf := &x509.Certificate{NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	der, err := x509.CreateCertificate(rand.Reader, leaf, &issuer, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}

	server := startAgreeingHook(t, tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key})
	peer, _ := runInImage(t, root, peertest.FreePorts(t), outsideServers{acme: server.URL, hook: server.URL, output: server.Listener.Addr().String()})

	for _, message := range []string{"no certificate from ACME", "hook failed", "channel output failed"} {
		line := regexp.MustCompile(message + ".*unknown authority .possibly because of")
		waittest.Eventually(t, message+", after a look at the CA", func() bool { return line.MatchString(peer.Output()) })
	}
}

func imageTrustsAPrivateCA(t *testing.T, root string) {
	t.Helper()
	ports := peertest.FreePorts(t)
	acme := startPebble(t, portOf(t, ports.HTTP), portOf(t, ports.HTTP))
	ca, err := os.ReadFile(acme.ca.File)
	if err != nil {
		t.Fatal(err)
	}
	writeInImage(t, root, "ca.pem", ca)

	file := filepath.Join(t.TempDir(), "server.pem")
	acme.ca.Issue(t, file, "127.0.0.1")
	cert, err := tls.LoadX509KeyPair(file, file)
	if err != nil {
		t.Fatal(err)
	}
	platform := peertest.Start(t, peertest.Options{Node: "platform", Flags: []string{"-cert", file, "-cert-key", file}})
	origintest.Start(t, origintest.Config{Register: platform.Register(), Interval: time.Second})
	platform.AwaitOrigins(t, 1)

	peer, status := runInImage(t, root, ports, outsideServers{acme.directory, startAgreeingHook(t, cert).URL, platform.RTMP, "/ca.pem"})
	if status != http.StatusOK {
		t.Errorf("a player gets %d; want the hook's consent", status)
	}
	awaitCertificate(t, peer, acme)
	waittest.Eventually(t, "the output arrives", func() bool {
		return platform.Metric(t, "srsx_media_bytes_total", `direction="in",kind="rtmp"`) > 0
	})
}

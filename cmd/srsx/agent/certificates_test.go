package agent_test

import (
	"crypto/tls"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"srsx/cmd/srsx/command"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/tlstest"
)

// tlsPeer is a peer with a certificate for media.example.com and 127.0.0.1.
type tlsPeer struct {
	*agenttest.Peer
	ca   *tlstest.CA
	file string
}

func startTLSPeer(t *testing.T, flags ...string) tlsPeer {
	t.Helper()
	ca := tlstest.NewCA(t)
	file := filepath.Join(t.TempDir(), "cert.pem")
	ca.Issue(t, file, "media.example.com", "127.0.0.1")
	return tlsPeer{agenttest.Start(t, agenttest.Options{Flags: append([]string{"-cert", file}, flags...)}), ca, file}
}

func (e tlsPeer) client() http.Client {
	return http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: e.ca.Trust("media.example.com")}, Timeout: agenttest.Timeout}
}

// rtmps connects to the app "live" over TLS.
func (e tlsPeer) rtmps(t *testing.T) *mediatest.Client {
	t.Helper()
	client, err := mediatest.Dial(t.Context(), mediatest.Target{
		Addr: e.RTMP, TCURL: "rtmps://media.example.com/live", From: &tls.Dialer{Config: e.ca.Trust("media.example.com")},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

func TestEveryListenerAcceptsTLSAndPlain(t *testing.T) {
	t.Parallel()
	e := startTLSPeer(t)
	o := e.StartOrigin(t, origintest.Config{}) // registers without TLS
	publisher := e.rtmps(t)
	if err := publisher.Publish("cam"); err != nil {
		t.Fatal(err)
	}
	go func() { _ = publisher.Send(t.Context(), mediatest.NewPattern("cam")) }()

	player := e.rtmps(t)
	if err := player.Play("cam"); err != nil {
		t.Fatal(err)
	}
	agenttest.RequireFrames(t, player, "cam")
	agenttest.RequireFrames(t, e.Play(t, "cam"), "cam") // plain

	client := e.client()
	response, err := client.Get("https://" + e.HTTP + "/live/cam.flv")
	if err != nil {
		t.Fatal(err)
	}
	head := make([]byte, 1000)
	_, err = io.ReadFull(response.Body, head)
	if err != nil || string(head[:3]) != "FLV" {
		t.Errorf("HTTPS: %q, %v; want a stream", head[:3], err)
	}
	_ = response.Body.Close()
	if seen := o.Seen("http"); len(seen) == 0 || seen[0].Request.Header.Get("X-Forwarded-Proto") != "https" {
		t.Errorf("the origin got no X-Forwarded-Proto: https")
	}
	for _, url := range []string{"https://" + e.API + "/api/v1/versions", "https://" + e.System + "/api/v1/origins"} {
		response, err := client.Get(url)
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()
		if response.StatusCode != http.StatusOK || response.TLS == nil {
			t.Errorf("GET %s = %d", url, response.StatusCode)
		}
	}
	if got := e.HTTPStatus(t, "/live/cam.m3u8"); got != http.StatusOK {
		t.Errorf("plain HTTP beside it = %d", got)
	}
}

// An edge writes directly to plain sockets, and must not do so under TLS.
func TestEdgeServesEncryptedPlayers(t *testing.T) {
	t.Parallel()
	ca := tlstest.NewCA(t)
	file := filepath.Join(t.TempDir(), "cert.pem")
	ca.Issue(t, file, "media.example.com")
	o := origintest.Start(t, origintest.Config{})
	e := tlsPeer{agenttest.Start(t, agenttest.Options{
		Config: "origins:\n" + staticOrigin(o, "one", ""), Flags: []string{"-role", "edge", "-cert", file},
	}), ca, file}
	e.Publish(t, "cam")
	player := e.rtmps(t)
	if err := player.Play("cam"); err != nil {
		t.Fatal(err)
	}
	agenttest.RequireFrames(t, player, "cam")
	agenttest.RequireFrames(t, e.Play(t, "cam"), "cam")
}

func TestRenewedCertificateAppliesToNewClientsOnly(t *testing.T) {
	t.Parallel()
	e := startTLSPeer(t)
	e.StartOrigin(t, origintest.Config{})
	old := e.rtmps(t)
	if err := old.Publish("cam"); err != nil {
		t.Fatal(err)
	}
	e.ca.Issue(t, e.file, "renewed.example.com", "media.example.com")
	e.ReloadWith(t, "log-level: info\n", "configuration reloaded")
	lines := e.Logged("certificate for clients")
	if names, _ := lines[len(lines)-1]["names"].([]any); len(names) != 2 || names[0] != "renewed.example.com" {
		t.Errorf("after SIGHUP the log has %v; want the new certificate", lines)
	}
	client := e.client()
	response, err := client.Get("https://" + e.HTTP + "/api/v1/versions")
	if err != nil {
		t.Fatal(err)
	}
	_ = response.Body.Close()
	if got := response.TLS.PeerCertificates[0].Subject.CommonName; got != "renewed.example.com" {
		t.Errorf("a new client gets %s", got)
	}
	go func() { _ = old.Send(t.Context(), mediatest.NewPattern("cam")) }()
	agenttest.RequireFrames(t, e.Play(t, "cam"), "cam")
	if until := e.Metric(t, "srsx_certificate_expiry_seconds", e.file); until <= 0 {
		t.Errorf("no expiry metric: %v", until)
	}
}

func TestCommandsSpeakHTTPS(t *testing.T) {
	t.Parallel()
	e := startTLSPeer(t, "-tls-only", "system-api,rtmp")
	const members = "peer1"
	for _, c := range []struct {
		env  map[string]string
		want string
	}{
		{map[string]string{"SRSX_ADDR": "https://" + e.System, "SRSX_CA": e.ca.File}, members},
		{map[string]string{"SRSX_ADDR": "https://" + e.System, "SRSX_CA": e.ca.File, "SRSX_SERVER_NAME": "media.example.com"}, members},
		{map[string]string{"SRSX_ADDR": "https://" + e.System, "SRSX_CA": e.ca.File, "SRSX_SERVER_NAME": "other.example.com"}, "other.example.com"},
		{map[string]string{"SRSX_ADDR": "https://" + e.System}, "unknown authority"},
		{map[string]string{"SRSX_ADDR": "https://" + e.System, "SRSX_CA": "nowhere.pem"}, "-ca: open nowhere.pem"},
		{map[string]string{"SRSX_ADDR": "http://" + e.System}, "HTTP request to an HTTPS server"},
	} {
		code, out, errs := agenttest.RunEnv(c.env, "members")
		if good := c.want == members; good != (code == command.ExitOK) || !strings.Contains(out+errs, c.want) {
			t.Errorf("members with %v = %d %s%s; want %q", c.env, code, out, errs, c.want)
		}
	}
	if _, err := e.Connect(t, ""); err == nil {
		t.Error("a TLS-only port accepted a plain client")
	}
}

func TestClientCertificateErrors(t *testing.T) {
	t.Parallel()
	ca := tlstest.NewCA(t)
	file := filepath.Join(t.TempDir(), "cert.pem")
	ca.Issue(t, file, "media.example.com")
	for line, want := range map[string]string{
		"-cert nowhere.pem":                     "-cert: certificate: stat nowhere.pem",
		"-cert " + ca.File:                      "-cert: certificate " + ca.File,
		"-cert " + file + " -cert-key a,b":      "cert-key: 2 keys for 1 certificates",
		"-tls-only rtmp":                        "tls-only needs -cert or -acme",
		"-cert " + file + " -tls-only rtmp,rtc": `"rtc" is none of rtmp, http, api, rtsp, system-api`,
		"-acme localhost":                       `"localhost" is not a whole name`,
		"-acme *.example.com":                   `"*.example.com" is not a whole name`,
		"-acme-url http://ca.example.com":       "is not an https:// URL",
	} {
		code, _, errs := agenttest.Run(append([]string{"agent", "-check"}, strings.Fields(line)...)...)
		if code != command.ExitFailed || !strings.Contains(errs, want) {
			t.Errorf("agent -check %s = %d %s; want %q", line, code, errs, want)
		}
	}
	if code, _, errs := agenttest.Run("agent", "-check", "-cert", file, "-tls-only", "rtmp,http"); code != command.ExitOK {
		t.Errorf("agent -check of a good certificate = %d %s", code, errs)
	}
}

package agent_test

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"srsx/cmd/srsx/command"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/tlstest"
	"srsx/test/kit/waittest"
)

func TestJoinNamesARefusedConnectionWhileItRetries(t *testing.T) {
	t.Parallel()
	closed := "127.0.0.1:" + peertest.FreePort(t) // no listener with port 0 can get it
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-cluster", "127.0.0.1:0", "-gossip", "127.0.0.1:0", "-join", closed}})
	waittest.Eventually(t, "the reason", func() bool {
		return strings.Contains(fmt.Sprint(p.Logged("not in a cluster yet")), "connection refused")
	})
}

func TestUnknownFlagsOfTheAgentGetAShortAnswer(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]string{
		"-server": "-bootstrap-expect", "-bind=10.0.0.1": "-advertise", "--bind 10.0.0.1": "-cluster", "-ui": "console", "-zzz": "srsx agent -h",
	} {
		code, _, errs := agenttest.Run(strings.Fields("agent " + args)...)
		agenttest.RequireOneLine(t, args, code, command.ExitUsage, errs, want)
		if len(errs) > 160 {
			t.Errorf("%s: %d characters: %s", args, len(errs), errs)
		}
	}
}

func TestDevPlacesItsClip(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-dev"}})
	if out := p.MustRun(t, "placement", "list"); !strings.Contains(out, "live/demo") {
		t.Errorf("placement list = %s; want the clip", out)
	}
}

func TestHeartbeatAtAWrongPathLeavesATrace(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-register-token", "s3cret"}})
	for i, path := range []string{"/api/v1/srs/register/s3cret/", "//api/v1/srs/register//s3cret"} {
		status, answer := p.Local().Call(t, "POST", path, agenttest.Heartbeat(fmt.Sprint("o", i), "1", "127.0.0.1", strconv.Itoa(1+i)))
		if status != http.StatusOK {
			t.Errorf("%s: %d %s", path, status, answer)
		}
	}
	for path, want := range map[string]string{
		"/api/v1/srs/register/":      "needs the token",
		"/api/v1/srs/register/other": "its token is not",
		"/api/v1/servers/s3cret":     "wrong path",
	} {
		p.Local().Call(t, "POST", path, agenttest.Heartbeat("stray", "1", "127.0.0.1", "9"))
		_, out, _ := p.Run("doctor")
		if !strings.Contains(out, want) || strings.Contains(out+p.Log.String(), "s3cret") {
			t.Errorf("%s: doctor = %s; want %q, and no token there or in the log", path, out, want)
		}
	}
}

func TestCertificatesThatExpireSoonAreNamed(t *testing.T) {
	t.Parallel()
	e := startTLSPeer(t) // its certificate lasts 12 hours
	if _, out, _ := e.Run("doctor"); !strings.Contains(out, e.file+" at peer1 expires in 12 h") {
		t.Errorf("doctor = %s; want the certificate", out)
	}

	dir := t.TempDir()
	ca := filepath.Join(dir, "srsx-ca.pem")
	for _, args := range [][]string{
		{"tls", "ca", "create", "-days", "2", "-out", dir},
		{"tls", "cert", "create", "-node", "peer1", "-days", "1", "-out", dir, "-ca", ca, "-key", filepath.Join(dir, "srsx-ca-key.pem")},
	} {
		if code, _, errs := agenttest.Run(args...); code != command.ExitOK {
			t.Fatal(errs)
		}
	}
	cert := filepath.Join(dir, "peer1.pem")
	p := agenttest.Start(t, agenttest.Options{Flags: []string{
		"-cluster", "127.0.0.1:0", "-gossip", "127.0.0.1:0", "-bootstrap-expect", "1",
		"-tls-ca", ca, "-tls-cert", cert, "-tls-key", filepath.Join(dir, "peer1-key.pem"),
	}})
	_, out, _ := p.Run("doctor")
	for _, file := range []string{ca, cert} {
		if p.Metric(t, "srsx_certificate_expiry_seconds", file) <= 0 || !strings.Contains(out, file+" at peer1 expires") {
			t.Errorf("%s has no metric, or no finding in %s", file, out)
		}
	}
}

func TestMembersCountsThePeersOwnStreams(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-dev"}}) // its clip is placed, and has no session
	p.Publish(t, "mine")
	p.Play(t, "mine")
	if out := p.MustRun(t, "members", "-format", "json"); !strings.Contains(out, `"streams":1,"sessions":2`) {
		t.Errorf("members = %s; want one stream with two sessions", out)
	}
}

func TestSignedAddressesUseTheCertificate(t *testing.T) {
	t.Parallel()
	ca := tlstest.NewCA(t)
	file := filepath.Join(t.TempDir(), "cert.pem")
	ca.Issue(t, file, "*.example.com", "media.example.com")
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-cert", file}, Config: "access: {play: [{secrets: [0123456789abcdef]}]}"})
	p.StartOrigin(t, origintest.Config{})
	for args, host := range map[string]string{"sign live/cam": "media.example.com", "sign live/cam -host cdn.example.org": "cdn.example.org"} {
		out := p.MustRun(t, strings.Fields(args)...)
		if strings.Contains(out, "http://") || strings.Count(out, "https://"+host+":") != 3 || !strings.Contains(out, "rtmp://") {
			t.Errorf("%s = %s; want FLV, HLS and WHEP at https://%s", args, out, host)
		}
	}
}

func TestCountersOfTheAlertsStartAtZero(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	for _, name := range []string{"srsx_refusals_total", "srsx_accept_errors_total", "srsx_placement_acquire_seconds_bucket"} {
		if value := p.Metric(t, name); value != 0 {
			t.Errorf("%s = %v; want a series at 0", name, value)
		}
	}
}

func TestSignCommandsOfTheAccessPageFitItsRules(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../docs/reference/access.md")
	if err != nil {
		t.Fatal(err)
	}
	rules := regexp.MustCompile("(?s)\n## Rules\n.*?```yaml\n(.*?)```").FindSubmatch(page)
	commands := regexp.MustCompile(`(?m)^    srsx (sign .*)$`).FindAllSubmatch(page, -1)
	if rules == nil || commands == nil {
		t.Fatal("the page lacks its rules or its sign commands")
	}
	p := agenttest.Start(t, agenttest.Options{Config: string(rules[1])})
	for _, line := range commands {
		p.MustRun(t, strings.Fields(string(line[1]))...)
	}
}

func TestDevTakesOriginsOfThisHostOnlyAndDoesNotWarn(t *testing.T) {
	t.Parallel()
	for flags, want := range map[string]int{"-dev": http.StatusForbidden, "-dev -origin-allow 203.0.113.0/24": http.StatusOK} {
		p := agenttest.Start(t, agenttest.Options{Flags: strings.Fields(flags + " -system-api :0")})
		_, port, _ := net.SplitHostPort(p.System)
		p.System = "127.0.0.1:" + port
		p.StartOrigin(t, origintest.Config{})
		status, answer := p.From(agenttest.RemoteIP).Call(t, "POST", agenttest.RegisterPath, agenttest.Heartbeat("far", "1", agenttest.RemoteIP, "1935"))
		if warns := len(p.Logged("INSECURE")) > 0; status != want || warns {
			t.Errorf("%s: another host gets %d %s, and the warning is %v; want %d", flags, status, answer, warns, want)
		}
	}
}

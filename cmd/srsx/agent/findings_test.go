package agent_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"srsx/proxy/admin/doctor"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

// warningsOf returns the texts of a check's warnings. Each must have a next step.
func warningsOf(t *testing.T, p *agenttest.Peer, check string) string {
	t.Helper()
	var answer struct{ Findings []doctor.Finding }
	p.Get(t, "/api/v1/doctor", &answer)

	var texts []string
	for _, f := range answer.Findings {
		if f.Check == check && f.Level == doctor.Warn && f.Do != "" {
			texts = append(texts, f.What)
		}
	}
	return strings.Join(texts, "\n")
}

// startService returns the URL of a server that answers each request with a status.
func startService(t *testing.T, status *atomic.Int32) string {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(int(status.Load()))
		_, _ = io.WriteString(w, "0")
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestDoctorShowsAHookWhileItFails(t *testing.T) {
	t.Parallel()
	var status atomic.Int32
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-dev"}, Config: "hooks: {on_play: ['" + startService(t, &status) + "/play?key=hidden']}"})

	for _, step := range []struct {
		status  int32
		isFault bool
	}{{403, false}, {404, true}, {200, false}, {404, false}, {500, true}, {200, false}} {
		status.Store(step.status)
		p.HTTPStatus(t, "/live/demo.flv")

		got := warningsOf(t, p, "hooks")
		if strings.Contains(got, "on_play") != step.isFault || strings.Contains(got, "hidden") {
			t.Errorf("after status %d: %q; want a finding: %t, and no query", step.status, got, step.isFault)
		}
	}
}

func TestDoctorShowsWhatThePeerKnows(t *testing.T) {
	t.Parallel()
	var status atomic.Int32
	status.Store(http.StatusUnauthorized)
	service := startService(t, &status)
	p := agenttest.Start(t, agenttest.Options{
		Flags: []string{"-dev", "-acme", "media.example.com", "-acme-url", strings.Replace(service, "http", "https", 1), "-origin-max-connections", "1"},
		Env:   map[string]string{"OTEL_EXPORTER_OTLP_ENDPOINT": service, "NOTIFY_SOCKET": t.TempDir() + "/none"},
	})
	p.HTTPStatus(t, "/live/demo.flv")

	for check, want := range map[string]string{"certificate": "from ACME", "traces": "401", "log": "systemd not notified", "capacity": "connections"} {
		waittest.Eventually(t, "a finding about "+check, func() bool { return strings.Contains(warningsOf(t, p, check), want) })
	}
}

func awaitWarning(t *testing.T, p *agenttest.Peer, check, want string) {
	t.Helper()
	waittest.Eventually(t, "a finding about "+check, func() bool { return strings.Contains(warningsOf(t, p, check), want) })
}

func TestDoctorNamesACertificateThatNoLongerLoads(t *testing.T) {
	t.Parallel()
	p := startTLSPeer(t)
	if err := os.WriteFile(p.file, []byte("half written"), 0o600); err != nil {
		t.Fatal(err)
	}

	awaitWarning(t, p.Peer, "certificate", "the old one stays in use")
}

func TestDoctorNamesAnOriginThatRefusesAMovedStream(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	first := p.StartOrigin(t, origintest.Config{})
	p.Publish(t, "cam")
	p.StartOrigin(t, origintest.Config{DeviceID: "strict", Script: origintest.Script{RefusePublish: &origintest.Status{Code: "NetStream.Publish.Denied"}}})

	p.MustRun(t, "origin", "drain", first.Server(), "-yes")
	awaitWarning(t, p, "log", "did not take a moved or copied stream; origin_name: strict")
}

func TestDoctorNamesAStreamInTrouble(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	p.StartOrigin(t, origintest.Config{})
	silent, err := p.Connect(t, "")
	if err == nil {
		err = silent.Publish("cam")
	}
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()

	pattern := mediatest.NewPattern("cam")
	tags := pattern.Head()
	for range 50 {
		tags = append(tags, pattern.Next())
	}
	for _, tag := range tags {
		if err := silent.WriteTag(tag); err != nil {
			t.Fatal(err)
		}
	}

	awaitWarning(t, p, "streams", "in trouble: live/cam")
}

func TestDoctorSaysWhyAPeerIsInsecure(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Flags: strings.Fields("-cluster 127.0.0.1:0 -gossip 127.0.0.1:0 -retry-join peer2.invalid:12027")})

	if got := warningsOf(t, p, "security"); !strings.Contains(got, "-encrypt") {
		t.Errorf("findings = %q; want the missing key", got)
	}
}

func TestHintsLeadToAnswersWithDev(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-dev"}})

	waittest.Eventually(t, "the clip is listed", func() bool { return strings.Contains(p.MustRun(t, "stream", "health"), "live/demo") })
	if out := p.MustRun(t, "placement", "explain", "-protocol", "srt", "live/demo"); !strings.Contains(out, "origin of -dev") {
		t.Errorf("explain says %q; want no advice about srs.conf or a move", out)
	}
}

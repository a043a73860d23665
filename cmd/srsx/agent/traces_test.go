package agent_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"syscall"
	"testing"

	"srsx/cmd/srsx/command"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/rtctest"
	"srsx/test/kit/srttest"
	"srsx/test/kit/waittest"
)

// span is the OTLP JSON form of a span.
type span struct {
	TraceID      string `json:"traceId"`
	SpanID       string `json:"spanId"`
	ParentSpanID string `json:"parentSpanId"`
	Name         string
	Start        string `json:"startTimeUnixNano"`
	End          string `json:"endTimeUnixNano"`
	Events       []struct{ Name string }
}

// collector starts an OTLP collector that requires an API key.
func collector(t *testing.T) (url string, spans func() []span) {
	t.Helper()
	var mu sync.Mutex
	var all []span
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body struct {
			ResourceSpans []struct{ ScopeSpans []struct{ Spans []span } }
		}
		if r.URL.Path != "/v1/traces" || r.Header.Get("Api-Key") != "a b" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
			t.Error(err)
		}
		mu.Lock()
		defer mu.Unlock()
		for _, resource := range body.ResourceSpans {
			for _, scope := range resource.ScopeSpans {
				all = append(all, scope.Spans...)
			}
		}
	}))
	t.Cleanup(server.Close)
	return server.URL, func() []span {
		mu.Lock()
		defer mu.Unlock()
		return all
	}
}

// traceOf returns the named session span and its children by name.
func traceOf(spans []span, name string) (session span, steps map[string]span) {
	steps = make(map[string]span)
	for _, s := range spans {
		if s.Name == name {
			session = s
		}
	}
	for _, s := range spans {
		if s.ParentSpanID == session.SpanID && s.ParentSpanID != "" {
			steps[s.Name] = s
		}
	}
	return session, steps
}

func TestSessionsAreTraced(t *testing.T) {
	t.Parallel()
	url, spans := collector(t)
	p := agenttest.Start(t, agenttest.Options{Env: map[string]string{
		"OTEL_EXPORTER_OTLP_ENDPOINT": url, "OTEL_EXPORTER_OTLP_HEADERS": "api-key=a%20b",
	}})
	p.StartOrigin(t, origintest.Config{})
	encoder := p.Publish(t, "cam")
	viewer := p.Play(t, "cam")
	agenttest.RequireFrames(t, viewer, "cam")
	viewer.Close()
	encoder.Stop()
	p.Signals <- syscall.SIGTERM
	p.Wait(t)
	for _, name := range []string{"rtmp publish", "rtmp play"} {
		session, steps := traceOf(spans(), name)
		if session.SpanID == "" || len(session.Events) != 1 || session.Events[0].Name != "first byte" {
			t.Fatalf("spans = %+v; want %s, with its first byte", spans(), name)
		}
		requireSteps(t, steps, "identify", "place", "dial")
		if first := steps["identify"]; first.Start == first.End {
			t.Errorf("the time from accept to identify is not in the trace of %s", name)
		}
	}
}

func requireSteps(t *testing.T, steps map[string]span, want ...string) {
	t.Helper()
	for _, name := range want {
		step, ok := steps[name]
		if !ok || step.Start > step.End {
			t.Errorf("%s = %+v among %d steps; want it within the session", name, step, len(steps))
		}
	}
}

func TestEveryProtocolIsTraced(t *testing.T) {
	t.Parallel()
	for name, begin := range map[string]func(t *testing.T, p *agenttest.Peer){
		"hls play": func(t *testing.T, p *agenttest.Peer) {
			t.Helper()
			p.StartOrigin(t, origintest.Config{})
			p.Publish(t, "cam?pass=yes")
			if got := p.HTTPStatus(t, "/live/cam.m3u8?pass=yes"); got != http.StatusOK {
				t.Errorf("playlist = %d", got)
			}
		},
		"srt publish": func(t *testing.T, p *agenttest.Peer) {
			t.Helper()
			o := srttest.StartOrigin(t, srttest.OriginConfig{})
			p.Local().Call(t, "POST", "/api/v1/srs/register", fmt.Sprintf(
				`{"ip":"127.0.0.1","server":"o","service":"1","pid":"1","rtmp":[%q],"srt":["udp://%s"]}`, o.TCP(), o.Addr()))
			caller, err := srttest.Call(p.AddrOf("srt"), srttest.Publish("live/cam?pass=yes"), "")
			if err != nil {
				t.Fatal(err)
			}
			_ = caller.Close()
		},
		"whip publish": func(t *testing.T, p *agenttest.Peer) {
			t.Helper()
			rtctest.Start(t, rtctest.Config{Server: "o", Register: "http://" + p.System + "/api/v1/srs/register"})
			waittest.Eventually(t, "the origin is up", func() bool { return p.State(t, "o") == "up" })
			rtctest.Publish(t, rtctest.Dial{URL: "http://" + p.API + "/rtc/v1/whip/?app=live&stream=cam&pass=yes"})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url, spans := collector(t)
			p := agenttest.Start(t, agenttest.Options{Config: startHookServer(t).config(), Env: map[string]string{
				"OTEL_EXPORTER_OTLP_ENDPOINT": url, "OTEL_EXPORTER_OTLP_HEADERS": "api-key=a%20b",
				"PROXY_GRACE_QUIT_TIMEOUT": "1s", // some sessions outlive their client
			}})
			begin(t, p)
			p.Signals <- syscall.SIGTERM
			p.Wait(t)
			_, steps := traceOf(spans(), name)
			requireSteps(t, steps, "identify", "hooks", "place", "dial")
		})
	}
}

func TestInvalidTraceSettingsFailTheStart(t *testing.T) {
	t.Parallel()
	for name, value := range map[string]string{
		"OTEL_EXPORTER_OTLP_ENDPOINT": "collector:4318", "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT": "ftp://collector",
	} {
		code, _, errs := agenttest.RunEnv(map[string]string{name: value}, "agent", "-data-dir", t.TempDir(), "-rtmp", "off", "-http", "off",
			"-api", "off", "-rtc", "off", "-srt", "off", "-system-api", "off")
		if code != command.ExitFailed || errs == "" {
			t.Errorf("%s=%s: %d %s; want a refusal", name, value, code, errs)
		}
	}
}

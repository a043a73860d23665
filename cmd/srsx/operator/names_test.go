package operator_test

import (
	"strings"
	"testing"

	"github.com/jedib0t/go-pretty/v6/text"

	"srsx/cmd/srsx/command"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

// requireOutput runs a command line and looks for texts in its output. "!" marks one that must be absent.
func requireOutput(t *testing.T, p *agenttest.Peer, line string, texts ...string) {
	t.Helper()
	_, out, errs := p.Run(strings.Fields(line)...)
	for _, want := range texts {
		if part, absent := strings.CutPrefix(want, "!"); strings.Contains(out+errs, part) == absent {
			t.Errorf("%s: want %q in\n%s%s", line, want, out, errs)
		}
	}
}

func TestCommandsTakeTheDeviceID(t *testing.T) {
	t.Parallel()
	p := twoOrigins(t)
	events := p.Watch(t, "-format", "short")
	p.MustRun(t, "origin", "drain", "dev-o2")
	p.Publish(t, "one")
	p.MustRun(t, "origin", "ready", "dev-o2")
	p.MustRun(t, "origin", "weight", "dev-o2", "7")
	requireOutput(t, p, "origin inspect dev-o2", `"id": "o2"`, `"weight": 7`)
	requireOutput(t, p, "placement list -origin dev-o1 -format json", `"display":"live/one"`, `"origin":"o1","origin_name":"dev-o1"`)
	requireOutput(t, p, "session list -format json", `"display":"live/one"`, `"origin_name":"dev-o1"`)
	requireOutput(t, p, "placement explain live/one -format json", "dev-o1 because that was the least loaded")
	requireOutput(t, p, "plan drain dev-o1 -format short", "1 to dev-o2")
	p.MustRun(t, "placement", "move", "live/one", "-to", "dev-o2")
	if p.Metric(t, "srsx_origin_info", `name="dev-o1"`, `origin="o1"`) != 1 {
		t.Error("no metric names o1")
	}
	p.MustRun(t, "origin", "remove", "dev-o1")
	waittest.Eventually(t, "events have names", events.Printed("live/one dev-o2 from dev-o1"))
	waittest.Eventually(t, "a removed origin keeps its name", events.Printed("origin-removed dev-o1"))
	requireOutput(t, p, "placement explain live/one -format short", "live/one is on dev-o2 because an operator moved it there from dev-o1.")
}

func TestSharedDeviceIDIsRefused(t *testing.T) {
	t.Parallel()
	p := twoOrigins(t)
	p.StartOrigin(t, origintest.Config{Server: "o3", DeviceID: "dev-o1"})
	p.StartOrigin(t, origintest.Config{Server: "o4", DeviceID: "o2"})
	for _, line := range []string{"origin drain", "origin remove", "plan drain", "placement list -origin", "placement move live/a -to"} {
		code, _, errs := p.Run(strings.Fields(line + " dev-o1")...)
		agenttest.RequireOneLine(t, line, code, command.ExitFailed, errs, `2 origins are named "dev-o1"`, "o1 (127.0.0.1, up), o3 (")
	}
	requireOutput(t, p, "origin inspect o2", `"id": "o2"`)
	requireOutput(t, p, "placement explain live/a -format short", "dev-o1 (o3)")
	p.MustRun(t, "origin", "drain", "o3")
	requireOutput(t, p, "doctor", "srsx origin ready o3")
}

func TestShortTablesFitAndTextStaysText(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	p.StartOrigin(t, origintest.Config{Server: "o1", DeviceID: "rack\u009b2J\u202e" + strings.Repeat("x", 60)})
	const gbk = "live/%D6%B1%B2%A5"
	for _, name := range []string{"\xd6\xb1\xb2\xa5", "直播", "a(1),'b'", strings.Repeat("长", 60)} {
		p.Publish(t, name)
	}
	waittest.Eventually(t, "all streams are measured", func() bool { return p.Metric(t, "srsx_streams_by_health") == 4 })
	p.MustRun(t, "origin", "drain", "o1", "-deadline", "1h")
	for _, line := range []string{
		"stream health", "stream inspect " + gbk,
		"members", "origin list", "origin inspect o1", "placement list", "placement get " + gbk, "placement explain live/直播",
		"placement history " + gbk, "session list", "stream list", "plan drain o1", "monitor -count 1", "doctor",
	} {
		for _, format := range command.Formats() {
			requireOutput(t, p, line+" -format "+format, "!\u009b", "!\u202e")
		}
		_, out, _ := p.Run(strings.Fields(line + " -format short")...)
		if out == "" || text.LongestLineLen(out) > 80 || strings.Contains(out, "__defaultVhost__") {
			t.Errorf("%s is not short:\n%s", line, out)
		}
	}
	for prefix, want := range map[string]string{"live/直": "live/直播", "live/a(1),'": "live/a(1),'b'", "live/%d6": gbk, "live/\xd6": gbk} {
		requireOutput(t, p, "placement list -format short -prefix "+prefix, want, "s ago", "!长")
	}
	requireOutput(t, p, "origin inspect o1 -format short", "draining, deadline in ")
	requireOutput(t, p, "placement explain "+gbk, "placed on o1")
	requireOutput(t, p, "plan drain o1", gbk)
	requireOutput(t, p, "session list -stream "+gbk, gbk, "!%E7", "!cut")
	requireOutput(t, p, "session list -start 1 -count 1", "%E7%9B%B4", "the list is cut: 1 of 4 sessions")
	requireOutput(t, p, "placement list -count 3 -format json", "the list is cut: 3 of 4 placements")
}

func TestPipesKeepTheirColumns(t *testing.T) {
	t.Parallel()
	p := twoOrigins(t)
	for line, want := range map[string]string{
		"members":                  "NAME ADDR STATE ROLE VERSION STREAMS SESSIONS INSECURE",
		"origin list":              "ID DEVICE_ID IP STATE WEIGHT STREAMS DRAIN_UNTIL LAST_SEEN",
		"placement list":           "STREAM ORIGIN EPOCH PUBLISHING SESSIONS PLACED_AT SOURCE COPIES",
		"placement history live/a": "AT KIND ORIGIN FROM EPOCH REASON",
		"session list":             "ID PEER STREAM ORIGIN KIND PUBLISH CLIENT BYTES_IN BYTES_OUT STARTED",
		"stream list":              "STREAM KIND FROM VIEWERS HIT_RATIO BUFFER STARTED",
		"stream health":            "STREAM VERDICT SINCE PEER PROTOCOL BIT_RATE VIEWERS BEHIND MEDIA",
		"doctor":                   "CHECK RESULT WHAT DO",
	} {
		_, out, _ := p.Run(strings.Fields(line)...)
		if header, _, _ := strings.Cut(out, "\n"); strings.Join(strings.Fields(header), " ") != want {
			t.Errorf("%s has the columns %s; want %s", line, header, want)
		}
	}
}

func TestExplainGivesTheCauseAndTheNextStep(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Config: "limits: {placements_per_vhost: 1}"})
	const explain = "placement explain live/a"
	requireOutput(t, p, explain, "no origin is registered", "srsx origin list")
	origin := origintest.Start(t, origintest.Config{})
	rtmpOnly := agenttest.Heartbeat("o1", "1", "127.0.0.1", origin.RTMP())
	p.Local().Call(t, "POST", agenttest.RegisterPath, `{"device_id":"rack 1",`+rtmpOnly[1:])
	requireOutput(t, p, explain+" -format short", "live/a would go to rack 1, the only origin", "!next")
	requireOutput(t, p, explain+" -protocol srt", "no origin serves srt", "srt_server")
	p.MustRun(t, "origin", "weight", "o1", "0")
	requireOutput(t, p, explain, "rack 1 has weight 0", "srsx origin weight 'rack 1' 100")
	p.MustRun(t, "origin", "weight", "rack 1", "100")
	p.Publish(t, "a")
	requireOutput(t, p, explain+" -protocol srt", "is on rack 1, which does not serve srt")
	requireOutput(t, p, explain+" -format short", "live/a is on rack 1 because that is the only origin.")
	requireOutput(t, p, explain+"2", "raise limits.placements_per_vhost")
}

func TestEmptyStateShowsTheHeartbeat(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-register-token", "sesame"}})
	lines := []string{"origin list", "doctor", "doctor -format short"}
	beat := agenttest.Heartbeat("o1", "1", "127.0.0.1", "1935")
	p.Local().Call(t, "POST", "/api/v1/srs/register/sesame2", beat)
	for _, line := range lines {
		requireOutput(t, p, line, "heartbeat {", "http://"+p.System+"/api/v1/srs/register/TOKEN;", "refused", "-register-token", "!sesame")
	}
	p.Local().Call(t, "POST", "/api/v1/srs/register/sesame", beat)
	for _, line := range lines {
		requireOutput(t, p, line, "!heartbeat {")
	}
}

func TestMistakesGetASuggestion(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"origin drain a -dedline 1m": "-deadline", "agent -bootstrap_expect 3": "-bootstrap-expect", "members --json": "-format json",
		"stauts -addr a": `"status"`, "peers": `"peer"`,
		"oriign list": `"origin"`, "sessions": `"session"`, "origin ls": `"list"`, "drain a": `"origin drain" or "edge drain" or "plan drain"`,
	} {
		code, _, errs := agenttest.Run(strings.Fields(line)...)
		agenttest.RequireOneLine(t, line, code, command.ExitUsage, errs, "did you mean "+want+"?")
	}
}

package operator_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"srsx/cmd/srsx/command"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
)

func TestListAndInspectShowEachNoun(t *testing.T) {
	t.Parallel()

	const secret = "0123456789abcdef0123456789abcdef"
	p := agenttest.Start(t, agenttest.Options{Config: "access: {play: [{match: paid/*, secrets: " + secret + "}]}"})
	p.StartOrigin(t, origintest.Config{Server: "o1"})
	p.Publish(t, "one")

	var data struct{ Sessions []struct{ ID string } }
	p.Get(t, "/api/v1/sessions", &data)
	key := regexp.MustCompile(`sxk_\w+`).FindString(p.MustRun(t, "key", "create", "live/two", "-note", "studio"))

	dir := t.TempDir()
	p.MustRun(t, "snapshot", "save", filepath.Join(dir, "monday"))
	p.MustRun(t, "tls", "ca", "create", "-out", dir)

	for line, shows := range map[string][]string{
		"members list":                           {"peer1"},
		"peer inspect peer1":                     {"peer1", "leader"},
		"session inspect " + data.Sessions[0].ID: {"live/one", "o1"},
		"placement inspect live/one":             {"o1"},
		"key inspect " + key:                     {"live/two", "studio", "!" + key},
		"access list":                            {"paid/*", "!" + secret},
		"access inspect rtmp://h/paid/film":      {"paid/film"},
		"config inspect":                         {"system-api"},
		"snapshot list " + dir:                   {"monday", "!srsx-ca.pem"},
		"tls list " + dir:                        {"srsx-ca.pem", "srsx CA", "!monday"},
	} {
		for _, format := range []string{"short", "wide", "json"} {
			code, out, errs := p.Run(strings.Fields(line + " -format " + format)...)
			if code != command.ExitOK {
				t.Errorf("%s = %d, %s", line, code, errs)
			}

			requireTexts(t, out, shows...)
		}
	}

	for _, noun := range []string{"peer", "edge", "session", "origin"} {
		code, _, errs := p.Run(noun, "inspect", "7")
		agenttest.RequireOneLine(t, noun, code, command.ExitFailed, errs, "not found; see srsx "+noun+" list")
	}
}

func TestErrorsNameTheNextStep(t *testing.T) {
	t.Parallel()

	addr := fleetWith(t, answers{"members": 401, "status/leader": 404})
	missing := filepath.Join(t.TempDir(), "missing", "backup")
	for line, want := range map[string]string{
		"members": "-token or SRSX_TOKEN", "status": "check that -addr", "origin weight": "as in: srsx origin weight origin-1 50",
		"snapshot save " + missing: "write " + missing + ": no such file",
	} {
		_, _, errs := agenttest.Run(strings.Fields(line + " -addr " + addr)...)
		requireTexts(t, errs, want)
	}
}

func TestAWaitEndsWithItsResult(t *testing.T) {
	t.Parallel()

	var isUp atomic.Bool
	peer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		answer := `{"data":{"problem":"does not answer: connection refused"}}`
		if isUp.Swap(true) {
			answer = `{"data":{}}`
		}

		_, _ = io.WriteString(w, answer)
	}))
	defer peer.Close()

	code, out, errs := agenttest.Run("origin", "ready", "o1", "-wait", "-addr", peer.URL)
	if code != command.ExitOK || out != "" || !strings.HasSuffix(errs, "connection refused\norigin o1 is ready\n") {
		t.Errorf("ready -wait = %d, %q, %q", code, out, errs)
	}
}

func TestReadyWaitsWhileTwoOriginsShareTheName(t *testing.T) {
	t.Parallel()

	var isReplaced atomic.Bool
	peer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !isReplaced.Swap(true) {
			w.WriteHeader(http.StatusConflict)
		}

		_, _ = io.WriteString(w, `{"data":{}}`)
	}))
	defer peer.Close()

	if code, _, errs := agenttest.Run("origin", "ready", "o1", "-wait", "-addr", peer.URL); code != command.ExitOK {
		t.Errorf("ready -wait = %d, %q", code, errs)
	}
}

func TestPlansLeaveTheirCaveatToTheHelp(t *testing.T) {
	t.Parallel()

	const plan = `{"caveat":"a token may have expired"}`
	addr := fleetWith(t, answers{"origins/o1/plan": plan, "rebalance/plan": plan})
	for _, line := range []string{"plan drain o1", "plan rebalance"} {
		for flag, want := range map[string]string{"": "!expired", "-format json": "expired", "-h": "expired"} {
			_, out, errs := agenttest.Run(strings.Fields(line + " -addr " + addr + " " + flag)...)
			requireTexts(t, out+errs, want)
		}
	}
}

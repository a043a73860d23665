package operator_test

import (
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"srsx/cmd/srsx/command"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

func TestWatchFollowsLive(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	table := p.Watch(t)
	asJSON := p.Watch(t, "-format", "json")
	p.StartOrigin(t, origintest.Config{Server: "o1", Interval: time.Minute})
	p.Publish(t, "one").Stop()
	origin := p.OriginOf(t, "live/one")
	waittest.Eventually(t, "the publisher's end is known", func() bool { return !p.Placements(t)["__defaultVhost__/live/one"].Publishing })
	p.MustRun(t, "placement", "forget", "live/one")
	for _, want := range []string{
		"origin-up", "placed         __defaultVhost__/live/one " + origin, "published", "unpublished",
		"forgotten      __defaultVhost__/live/one " + origin + "  (by operator)",
	} {
		waittest.Eventually(t, "watch shows "+want, func() bool { return strings.Contains(table.Stdout.String(), want) })
	}
	waittest.Eventually(t, "watch -format json shows the same", func() bool { return strings.Contains(asJSON.Stdout.String(), `"kind":"forgotten"`) })
	var kinds []string // events of the leader and of health may come at any time
	for line := range strings.Lines(asJSON.Stdout.String()) {
		var event struct{ Kind, Stream string }
		if err := json.Unmarshal([]byte(line), &event); err != nil {
			t.Fatalf("line %q is no JSON: %v", line, err)
		}
		if event.Stream != "" && event.Kind != "stream-health" {
			kinds = append(kinds, event.Kind)
		}
	}
	if !slices.Equal(kinds, []string{"placed", "published", "unpublished", "forgotten"}) {
		t.Errorf("kinds = %v", kinds)
	}
}

func TestWatchEndsWithThePeer(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	r := p.RunBackground("placement", "watch")
	p.AwaitWatcher(t, r)
	p.Signals <- syscall.SIGTERM
	p.Wait(t)
	if code := <-r.Done; code != command.ExitFailed || strings.Count(r.Stderr.String(), "\n") != 1 {
		t.Errorf("watch after the end of the peer = %d, %q; want %d and one line", code, r.Stderr, command.ExitFailed)
	}
}

func TestAnInterruptEndsACommandThatWaits(t *testing.T) {
	t.Parallel()
	hanging, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer hanging.Close()
	p := &agenttest.Peer{System: hanging.Addr().String()}
	wait := func(args ...string) *agenttest.Background {
		t.Helper()
		r := p.RunBackground(args...)
		conn, err := hanging.Accept()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		if _, err := conn.Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
		return r
	}
	wait("monitor").Interrupt(t)
	r := wait("members")
	r.Signals <- syscall.SIGINT
	if code := <-r.Done; code != command.ExitFailed || r.Stderr.String() != "srsx: interrupted\n" {
		t.Errorf("members after an interrupt = %d, %q; want the reason", code, r.Stderr)
	}
}

func TestMonitorRefreshesUntilInterrupted(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	r := p.RunBackground("monitor", "-interval", "10ms")
	waittest.Eventually(t, "a refresh", func() bool { return strings.Contains(r.Stdout.String(), "peer1") })
	p.StartOrigin(t, origintest.Config{Server: "late"})
	waittest.Eventually(t, "a refresh with the origin", func() bool { return strings.Contains(r.Stdout.String(), "late") })
	r.Interrupt(t)
	if out := r.Stdout.String(); strings.Contains(out, "\x1b") || strings.Count(out, "peer1") < 2 {
		t.Errorf("monitor prints %q into a pipe; want plain refreshes, one after the other", out)
	}
	if out := p.MustRun(t, "monitor", "-interval", "1ms", "-count", "2"); strings.Count(out, "WEIGHT") != 2 {
		t.Errorf("monitor -count 2 prints %q; want two refreshes", out)
	}
}

// The warning goes to stderr, so that scripts can still parse the table.
func TestStaleListsPrintAWarning(t *testing.T) {
	t.Parallel()
	for stale, want := range map[string]string{"true": "may be out of date", "false": ""} {
		peer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(w, `{"code":0,"data":{"total":0,"origins":[],"freshness":{"applied":7,"last_contact_ms":1,"stale":`+stale+`}}}`)
		}))
		defer peer.Close()
		code, out, errs := agenttest.Run("origin", "list", "-addr", peer.URL)
		if code != command.ExitOK || !strings.Contains(out, "STATE") || (errs == "") != (want == "") || !strings.Contains(errs, want) {
			t.Errorf("stale %s: origin list = %d, %q, %q; want %q on standard error", stale, code, out, errs, want)
		}
	}
}

func TestMonitorContinuesWithoutALeader(t *testing.T) {
	t.Parallel()
	peer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"code":0,"data":{"members":[],"origins":[],"freshness":{"stale":true}}}`)
	}))
	defer peer.Close()
	code, out, errs := agenttest.Run("monitor", "-count", "2", "-interval", "1ms", "-addr", peer.URL)
	if code != command.ExitOK || strings.Count(out, "WEIGHT") != 2 || !strings.Contains(out, "may be out of date") || errs != "" {
		t.Errorf("monitor = %d, %q, %q; want two refreshes that may be out of date", code, out, errs)
	}
}

func TestRemarksOfThePeerArePrinted(t *testing.T) {
	t.Parallel()
	peer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"warnings":["unknown key"],"data":{"total":25040,"sessions":[{}],"silent":["peer2"]}}`)
	}))
	defer peer.Close()
	p := &agenttest.Peer{System: peer.Listener.Addr().String()}
	requireOutput(t, p, "origin drain a", "warning: unknown key")
	requireOutput(t, p, "session list", "1 of 25040 sessions", "peer2 did not answer")
}

package operator_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"srsx/proxy/admin/client"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

func requireIn(t *testing.T, text string, parts ...string) {
	t.Helper()
	words := strings.Join(strings.Fields(text), " ")
	for _, part := range parts {
		if !strings.Contains(words, part) {
			t.Errorf("want %q in:\n%s", part, text)
		}
	}
}

// output runs a command that must succeed, and may print remarks.
func output(t *testing.T, p *agenttest.Peer, args ...string) string {
	t.Helper()
	code, stdout, stderr := p.Run(args...)
	if code != 0 {
		t.Fatalf("srsx %s = %d, %s", strings.Join(args, " "), code, stderr)
	}
	return stdout
}

func TestRebalanceFillsANewOriginAndKeepsThePlayers(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	p.StartOrigin(t, origintest.Config{Server: "old"})
	players := make(map[string]*mediatest.Client)
	for i := range 4 {
		name := fmt.Sprint("cam", i)
		p.Publish(t, name)
		players[name] = p.Play(t, name)
	}
	p.StartOrigin(t, origintest.Config{Server: "new"})
	waittest.Eventually(t, "the plan has all players", func() bool {
		var answer struct{ Data client.RebalancePlan }
		err := json.Unmarshal([]byte(p.MustRun(t, "plan", "rebalance", "-format", "json")), &answer)
		return err == nil && answer.Data.Origins[1].Load == 8
	})
	requireIn(t, output(t, p, "plan", "rebalance", "-format", "short"), "2 moves: the origins have 0% to 200% of the mean load, and then 100% to 100%")
	requireIn(t, output(t, p, "plan", "rebalance", "-max-moves", "1"), "1 move:", "STREAM FROM TO LOAD REASON", "old new 2")
	if streams := p.Origins(t)["new"].Streams; streams != 0 {
		t.Fatalf("a plan has moved %d streams", streams)
	}
	requireIn(t, output(t, p, "rebalance", "-timeout", "1m"), "2 moved, 0 skipped")
	if origins := p.Origins(t); origins["old"].Streams != 2 || origins["new"].Streams != 2 {
		t.Errorf("origins = %+v; want two streams on each", origins)
	}
	for name, player := range players {
		agenttest.RequireFrames(t, player, name)
	}
	if ended := p.Metric(t, "srsx_sessions_ended_total"); ended > 0 {
		t.Errorf("%v sessions have ended", ended)
	}
	requireIn(t, output(t, p, "rebalance"), "0 moves")
	requireIn(t, output(t, p, "rebalance", "-cancel"), "0 moved, 0 skipped")
	code, _, errs := p.Run("rebalance", "-max-moves", "0")
	agenttest.RequireOneLine(t, "no moves", code, 2, errs, "from 1 to 10000")
}

func TestCapacityUsesTheConfiguredLimits(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Config: "origin-max-connections: 200\norigins: [{id: small, max_connections: 40, labels: [tiny]}]"})
	p.StartOrigin(t, origintest.Config{Server: "small"})
	p.Publish(t, "cam")
	for range 29 { // under 90 % of the room, from which the leader would move the stream
		p.Play(t, "cam")
	}
	p.StartOrigin(t, origintest.Config{Server: "large", Summary: origintest.Summaries(0.2)})
	waittest.Eventually(t, "the players count", func() bool { return p.Metric(t, "srsx_pool_fullness", `pool="tiny"`) == 0.75 })
	if p.Metric(t, "srsx_pool_can_lose_origin", `pool="tiny"`) != 0 {
		t.Error("a pool can lose its only origin")
	}
	requireIn(t, output(t, p, "capacity", "-format", "short"), "* 2 1 20% cpu", "tiny 1 1 75% connections no 100%")
	requireIn(t, output(t, p, "capacity", "-origins", "-format", "short"), "small up 1 75% connections - 30 of 40", "large up 0 20% cpu 20%")
	requireIn(t, output(t, p, "placement", "explain", "live/next", "-format", "short"),
		"would go to large", "small is busier than the others (connections at 75%)")
}

func TestViewerBeyondAStatedLimitIsRefusedUntilAnotherLeaves(t *testing.T) {
	t.Parallel()

	p := agenttest.Start(t, agenttest.Options{Config: "origin-max-connections: 4"}) // two are for checks
	p.StartOrigin(t, origintest.Config{})
	for _, offline := range []string{"a", "b", "c"} { // their placements take no room
		p.HTTPStatus(t, "/live/"+offline+".m3u8")
	}

	p.Publish(t, "cam")
	first := p.Play(t, "cam")

	if status := p.HTTPStatus(t, "/live/cam.flv"); status != http.StatusServiceUnavailable {
		t.Errorf("a second viewer gets %d; want 503", status)
	}
	requireIn(t, output(t, p, "placement", "explain", "live/cam", "-format", "short"), "full: its limit")
	waittest.Eventually(t, "HLS still plays", func() bool { return p.HTTPStatus(t, "/live/cam.m3u8") == http.StatusOK })

	first.Close()
	waittest.Eventually(t, "the seat is free", func() bool { return p.HTTPStatus(t, "/live/cam.flv") == http.StatusOK })
}

package agent_test

import (
	"strings"
	"testing"

	"srsx/proxy/admin/client"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

func TestChannelLogsInAndOutlastsAReloadToOnDemand(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Config: showChannel, Flags: []string{"-upstream-query", "pass=sesame"}})
	o := p.StartOrigin(t, origintest.Config{})
	p.Publish(t, "main")
	awaitShow(t, p, "is on air", isOnAir)
	awaitFrameOf(t, p.Play(t, "show"), "main")

	p.ReloadWith(t, "channels: [{name: live/show, inputs: [live/main], on_demand: true}]", "configuration reloaded")
	awaitShow(t, p, "has the new inputs", func(c client.Channel) bool { return isOnAir(c) && len(c.Inputs) == 1 })

	if seen := o.Seen("publish"); len(seen) != 2 || seen[1].Name != "show?pass=sesame" {
		t.Errorf("the origin has seen %+v; want the encoder, and the channel once with the query", seen)
	}
	if strings.Contains(p.Log.String(), "sesame") {
		t.Error("the log has the password")
	}
}

func TestMissingInputsAreInDoctorAndNotInTheLog(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Config: "channels: []", Flags: []string{"-log-level", "info"}})
	o := p.StartOrigin(t, origintest.Config{Script: origintest.Script{DenyPlay: true}})
	p.ReloadWith(t, "channels: [{name: live/show, inputs: [live/main, {file: /missing/slate.mp4}]}]", "configuration reloaded")

	waittest.Eventually(t, "three attempts have ended", func() bool { return p.Metric(t, "srsx_sessions_ended_total", `kind="channel"`) >= 3 })
	if lines := p.Logged("session ended"); len(lines) > 0 {
		t.Errorf("%d attempts have logged %v", len(o.Seen("play")), lines)
	}

	_, findings, _ := p.Run("doctor")
	requireTexts(t, "doctor", findings, "channel live/show", "off-air", "slate.mp4", "correct the path")
	_, inspected, _ := p.Run("channel", "inspect", "-format", "short", "live/show")
	requireTexts(t, "inspect", inspected, "warning", "correct the path")
}

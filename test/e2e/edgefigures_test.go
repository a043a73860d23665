//go:build full

package e2e

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"srsx/proxy/session/quality"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

func TestEdgeIsNamedAndItsPullIsNoViewer(t *testing.T) {
	t.Parallel()
	f := startFleet(t, 3)
	origin := origintest.Start(t, origintest.Config{Register: f.peers[0].Register(), Interval: time.Second})
	edge := edgeOf(t, f)
	edge.AwaitOrigins(t, 1)
	publishGroups(t, origin.RTMP(), "cam", longGroup)
	if err := follow(watchFLV(t, edge, "cam"), "cam", 5); err != nil {
		t.Fatal(err)
	}

	var report struct{ Data quality.Report }
	waittest.Eventually(t, "both peers have counted", func() bool {
		out, _, _ := edge.CLI(t, "stream", "inspect", "live/cam", "-format", "json")
		return json.Unmarshal([]byte(out), &report) == nil && len(report.Data.Peers) == 2
	})
	if report.Data.Viewers != 1 || len(report.Data.Audience) != 1 {
		t.Errorf("%d viewers, %+v; want one at the edge", report.Data.Viewers, report.Data.Audience)
	}

	waittest.Eventually(t, "the proxy lists the edge", func() bool {
		_, notes, _ := f.peers[0].CLI(t, "members")
		return strings.Contains(notes, "edges: edge")
	})
}

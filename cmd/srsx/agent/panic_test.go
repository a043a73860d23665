package agent_test

import (
	"strings"
	"testing"

	"srsx/proxy/panics"
	"srsx/test/kit/agenttest"
)

// The count and the log belong to the process, so this test is not parallel.
func TestPanicReachesTheLogAndTheMetrics(t *testing.T) {
	p := agenttest.Start(t, agenttest.Options{Panics: 1})
	before := p.Metric(t, "srsx_panics_total")
	_ = panics.Call(func() error { panic("test") })
	if got := p.Metric(t, "srsx_panics_total"); got != before+1 {
		t.Errorf("srsx_panics_total = %v; want %v", got, before+1)
	}
	if log := p.Log.String(); !strings.Contains(log, `"msg":"panic recovered"`) || !strings.Contains(log, t.Name()) {
		t.Errorf("the log lacks the panic or its stack:\n%s", log)
	}
}

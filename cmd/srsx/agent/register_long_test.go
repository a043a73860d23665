//go:build long

package agent_test

import (
	"net/http"
	"testing"
	"time"
)

func TestTenThousandOriginsCostLittle(t *testing.T) {
	p := startWithManyOrigins(t, 10_000)
	// A stream is placed by the same code that explain runs.
	start := time.Now()
	for range 20 {
		if status, _ := p.Local().Call(t, "GET", "/api/v1/placements/v/a/n/explain", ""); status != http.StatusOK {
			t.Fatalf("explain = %d", status)
		}
	}
	// This takes milliseconds. Quadratic work would take many seconds.
	each := time.Since(start) / 20
	t.Logf("a choice with its explanation takes %s", each)
	if each > 3*time.Second {
		t.Errorf("a choice among 10,000 origins takes %s", each)
	}
}

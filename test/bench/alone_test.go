//go:build full

package bench

import (
	"fmt"
	"testing"
	"time"
)

const (
	aloneStreams = 500_000
	aloneCallers = 2048
)

// alone places streams, kills all three peers at once, restarts one, and counts the streams
// that it still routes. Only the last batches are missing: a few hundred placements,
// whatever the total.
func alone(b *testing.B, r *report) {
	routed, took := routedAlone(b, aloneStreams)
	share := 100 * float64(routed) / aloneStreams
	r.add(figure{
		what:     fmt.Sprintf("one of three killed peers alone, routes of %d streams", aloneStreams),
		measured: fmt.Sprintf("%.3f %%, open in %s", share, ms(took)), wanted: ">= 99.9 %", met: share >= 99.9,
	})
}

// routedAlone returns the number of streams that the restarted peer routes, and its startup
// time.
func routedAlone(tb testing.TB, streams int) (routed int, opened time.Duration) {
	tb.Helper()
	t := start(tb, roleBatched, originCount)
	leader, followers := t.byRole(tb)
	leader.load(tb, "alone", aloneCallers, streams)
	for _, p := range t {
		p.kill()
	}
	o := followers[0].options
	o.Alone = true
	p := launch(tb, roleBatched, o)
	began := time.Now()
	p.call(tb, "Open", o, &Server{})
	opened = time.Since(began)
	p.call(tb, "Count", Range{Prefix: "alone", Count: streams}, &routed)
	return routed, opened
}

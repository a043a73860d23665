package sessions

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/lb"
	"srsx/proxy"
)

func TestUsageCountsOnlyConnectionsToOrigins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cam := lb.Stream{App: "live", Name: "cam"}
		call := lb.Stream{App: "live", Name: "call"}
		table := NewTable(prometheus.NewRegistry())
		meter := NewUsageMeter(table)
		for _, r := range []proxy.Request{
			{Stream: cam, Publish: true, Movable: true},
			{Stream: cam, Movable: true, Protocol: lb.HTTP, Kind: "flv"},
			{Stream: cam, Movable: true},
			{Stream: cam, Shared: true},
			{Stream: cam, Indirect: true, Movable: true},
			{Stream: call, Indirect: true, Protocol: lb.RTC},
		} {
			if err := table.Add(&Entry{ID: table.NewID(), Request: r, Started: time.Now()}); err != nil {
				t.Fatal(err)
			}
		}
		for _, step := range []struct{ sent, average int64 }{{1000, 1000}, {2000, 1300}} {
			time.Sleep(2 * time.Second)
			for _, e := range table.All() {
				e.Count(step.sent, step.sent)
			}
			want := []lb.StreamUsage{
				{Stream: call, Fixed: true, NeedsKind: true},
				{
					Stream: cam, Players: 2, Seats: 2, Sent: 2 * step.average, Published: true, Received: step.average,
					NeedsKind: true, BoundToKind: true, Plays: lb.Protocols(0).With(lb.RTMP).With(lb.HTTP),
				},
			}
			if got := meter.Read(); !slices.Equal(got, want) {
				t.Errorf("usage = %+v; want %+v", got, want)
			}
		}
	})
}

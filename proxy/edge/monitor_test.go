package edge_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/gate/permits"
)

// gatherMetrics returns a collector's values by name and labels.
func gatherMetrics(t *testing.T, c prometheus.Collector) map[string]float64 {
	t.Helper()
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(c)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	series := make(map[string]float64)
	for _, family := range families {
		for _, m := range family.GetMetric() {
			name := []string{strings.TrimPrefix(family.GetName(), "srsx_edge_")}
			for _, label := range m.GetLabel() {
				name = append(name, label.GetValue())
			}
			series[strings.Join(name, " ")] = m.GetGauge().GetValue() + m.GetCounter().GetValue()
		}
	}
	return series
}

func TestMetricsCountPullsAndViewers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		monitor := &edge.Monitor{}
		_, up := startEdge(t)
		e := edge.NewEdge(edge.Config{Opener: up, Source: source{up}, Kind: "flv", Monitor: monitor})
		viewers := []*edge.Watcher{watch(t, e), watch(t, e), watch(t, e)}
		up.last().send(0, 10, 0)
		frames(t, viewers[0])
		viewers[0].Close()
		up.refuse(errors.New("no such stream"))
		other := edge.Request{Stream: lb.Stream{VHost: cam.VHost, App: cam.App, Name: "other"}}
		for range 3 {
			_, _ = e.Watch(t.Context(), permits.Unguarded(), other)
		}
		got := gatherMetrics(t, monitor)
		for name, want := range map[string]float64{
			"pulls flv": 1, "viewers flv": 2, "buffer_bytes flv": 100,
			"requests_total flv hit": 2, "requests_total flv miss": 2, "requests_total flv refused": 2,
		} {
			if got[name] != want {
				t.Errorf("%s = %v; want %v", name, got[name], want)
			}
		}
		monitor.Drain()
		viewers[1].Close()
		viewers[2].Close()
		synctest.Wait()
	})
}

// A draining peer cannot open a new session, so it must keep the silent one.
func TestPausedStreamKeepsItsViewersWhileThePeerDrains(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, up, monitor := startListedEdge(t)
		w := watch(t, e)
		up.last().send(0, 10, 0)
		frames(t, w)
		monitor.Drain()
		up.refuse(proxy.ErrShutdown)
		time.Sleep(time.Minute)
		up.last().send(10, 20, 0)
		if got := frames(t, w); len(got) != 10 {
			t.Errorf("after the pause come %d frames; want 10", len(got))
		}
		w.Close()
		synctest.Wait()
	})
}

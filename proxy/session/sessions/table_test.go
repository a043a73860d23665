package sessions_test

import (
	"errors"
	"maps"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/sessions"
)

func add(t *testing.T, table *sessions.Table, name string) *sessions.Entry {
	t.Helper()
	e := &sessions.Entry{ID: table.NewID(), Request: proxy.Request{Stream: lb.Stream{Name: name}, Kind: "flv"}, Started: time.Now()}
	if err := table.Add(e); err != nil {
		t.Fatal(err)
	}
	return e
}

func TestRemovedSessionIsCountedOnce(t *testing.T) {
	registry := prometheus.NewRegistry()
	table := sessions.NewTable(registry)
	ended := add(t, table, "a")
	open := add(t, table, "a")
	add(t, table, "b")
	ended.Count(1, 10)
	open.Count(2, 20)
	table.Remove(ended)
	table.Remove(ended)
	if got := table.OfStream(open.Request.Stream); len(got) != 1 || got[0] != open {
		t.Errorf("OfStream = %v; want the open session", got)
	}
	for range 2 { // a scrape changes nothing
		families, err := registry.Gather()
		got := make(map[string]float64)
		for _, family := range families {
			for _, m := range family.GetMetric() {
				got[m.GetLabel()[0].GetValue()] = m.GetGauge().GetValue() + m.GetCounter().GetValue()
			}
		}
		if want := map[string]float64{"in": 3, "out": 30, "play": 2}; err != nil || !maps.Equal(got, want) {
			t.Errorf("metrics by direction = %v, %v; want %v", got, err, want)
		}
	}
}

func TestClosedTableRefusesSessions(t *testing.T) {
	table := sessions.NewTable(prometheus.NewRegistry())
	table.Close()
	if err := table.Add(&sessions.Entry{}); !errors.Is(err, proxy.ErrShutdown) {
		t.Errorf("Add = %v; want ErrShutdown", err)
	}
}

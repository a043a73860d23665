package discovery_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"srsx/lb"
)

// withCameras gives a and b the paths cam0 to cam5 and a pattern, and adds c, which has none. b pulls cam5.
func withCameras(t *testing.T, test func(*fleet)) {
	t.Helper()

	run(t, func(f *fleet) {
		f.areMediaMTX.Store(true)
		f.add("c", "static")
		f.with(func() {
			f.bodies["c"] = `{"items":[]}`
			for _, id := range []string{"a", "b"} {
				items := []string{`{"name":"~^yard","sourceOnDemand":true}`, `{"name":"only-` + id + `","sourceOnDemand":true}`}
				for n := range 6 {
					items = append(items, fmt.Sprintf(`{"name":"cam%d","confName":"cam%[1]d","sourceOnDemand":true,"ready":%t}`, n, id == "b" && n == 5))
				}
				f.bodies[id] = `{"items":[` + strings.Join(items, ",") + `]}`
			}
		})

		go f.Measure(f.t.Context(), lb.Meters{Usage: func() []lb.StreamUsage { return nil }, Sources: f.finder})
		test(f)
	})
}

func camera(name string) lb.Stream { return lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: name} }

func (f *fleet) playCameras(names ...string) {
	for _, name := range names {
		_, err := f.Acquire(f.t.Context(), lb.Want{Stream: camera(name), Protocol: lb.RTMP, Movable: true})
		f.must(err)
	}
}

func (f *fleet) requireSpread(want string, names ...string) {
	f.t.Helper()
	time.Sleep(5 * time.Second)

	counts := make(map[lb.OriginID]int)
	for _, name := range names {
		p, _, _ := f.Lookup(camera(name))
		counts[p.Origin]++
	}
	if got := fmt.Sprint(counts); got != "map["+want+"]" {
		f.t.Errorf("%v are at %s; want %s", names, got, want)
	}
}

func TestPathsOnDemandSpreadAndDrainAmongTheirOrigins(t *testing.T) {
	withCameras(t, func(f *fleet) {
		watched := []string{"cam0", "cam1", "cam2", "cam3", "yard1", "yard2"}
		f.requireSpread("a:1 b:1", "only-a", "only-b")

		f.playCameras(watched...)
		f.requireSpread("a:3 b:3", watched...)

		f.must(f.Evacuate(f.t.Context(), "a", time.Time{}))
		f.requireSpread("b:6", watched...)
	})
}

func TestPlayerJoinsAPullThatRuns(t *testing.T) {
	withCameras(t, func(f *fleet) {
		time.Sleep(5 * time.Second)
		f.must(f.Adopt(f.t.Context(), "b", camera("load1"), camera("load2")))

		f.playCameras("cam5")
		f.requireSpread("b:1", "cam5")
	})
}

func TestPlayerBeforeTheFirstListMovesToAnOriginWithItsPath(t *testing.T) {
	withCameras(t, func(f *fleet) {
		watched := []string{"cam0", "cam1", "cam2", "cam3", "cam4", "yard1"}
		f.playCameras(watched...)
		f.requireSpread("a:3 b:3", watched...)
	})
}

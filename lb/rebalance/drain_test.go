package rebalance_test

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/load"
	"srsx/lb/rebalance"
)

// drain plans the moves off the origin a.
func (w *world) drain(earlier []lb.PlannedMove) []lb.PlannedMove {
	f := w.fleet()
	f.Earlier = earlier
	return rebalance.Drain(f, "a")
}

// targets returns one letter for each move, sorted, with a dash for a stream that stays.
func targets(moves []lb.PlannedMove) string {
	var letters []string
	for _, m := range moves {
		letters = append(letters, cmp.Or(string(m.To), "-"))
	}
	slices.Sort(letters)
	return strings.Join(letters, "")
}

func (w *world) need(n load.Needs) {
	for i := range w.streams {
		w.streams[i].Needs = n
	}
}

func TestDrainChoosesOrigins(t *testing.T) {
	flv := load.Needs{NeedsKind: true, BoundToKind: true}
	srtEncoder := load.Needs{NeedsKind: true}
	oneOther := map[lb.OriginID]lb.Kind{"b": {Product: "other"}}
	onlyOthers := map[lb.OriginID]lb.Kind{"a": {Product: "other"}}
	hls := load.Needs{NeedsKind: true, PlaysHLS: true}
	oneFragmented := map[lb.OriginID]lb.Kind{"a": {Product: "other"}, "b": {FragmentedHLS: true}}
	deadline := func(w *world) { w.origins[0].DrainUntil = time.Unix(1, 0) }

	for name, c := range map[string]struct {
		needs  load.Needs
		kinds  map[lb.OriginID]lb.Kind
		change func(w *world)
		want   string
	}{
		"by weight":                  {change: func(w *world) { w.origins[1].Weight *= 3 }, want: "bbbc"},
		"up to max_streams":          {change: func(w *world) { w.origins[1].MaxStreams = 1 }, want: "bccc"},
		"not to a full one":          {change: func(w *world) { w.cpu = map[lb.OriginID]float64{"b": 95} }, want: "cccc"},
		"a started move counts once": {change: func(w *world) { w.streams[3].Origins = []lb.OriginID{"b"} }, want: "bbcc"},
		"the pool before its backup": {want: "bccc", change: func(w *world) {
			w.policy.Rules = []fsm.Rule{{Match: "*/*/*", Pool: "main", Backup: "spare"}}
			w.origins[1].Labels = []string{"spare"}
			w.origins[2].Labels = []string{"main"}
			w.origins[2].MaxStreams = 3
		}},
		"RTMP to any kind":               {kinds: oneOther, want: "bbcc"},
		"FLV to its own kind":            {needs: flv, kinds: oneOther, want: "cccc"},
		"an SRT encoder to its own kind": {needs: srtEncoder, kinds: oneOther, want: "cccc"},
		"FLV is cut as the last resort":  {needs: flv, kinds: onlyOthers, want: "bbcc"},
		"but not before a deadline":      {needs: flv, kinds: onlyOthers, change: deadline, want: "----"},
		"an SRT encoder need not wait":   {needs: srtEncoder, kinds: onlyOthers, change: deadline, want: "bbcc"},
		"HLS to any kind with MPEG-TS":   {needs: hls, kinds: oneFragmented, change: deadline, want: "cccc"},
		"no port for the players":        {needs: load.Needs{Plays: lb.Protocols(0).With(lb.SRT)}, change: deadline, want: "----"},
		"no port for the publisher":      {needs: load.Needs{Source: lb.SRT}, want: "----"},
	} {
		w := newWorld(same(4), nil, nil)
		w.kinds = c.kinds
		w.need(c.needs)
		if c.change != nil {
			c.change(w)
		}

		if got := targets(w.drain(nil)); got != c.want {
			t.Errorf("%s: the streams go to %s; want %s", name, got, c.want)
		}
	}
}

func TestDrainSaysWhyAStreamStays(t *testing.T) {
	w := newWorld(same(2), nil)
	w.origins[1].MaxStreams = 1

	moves := w.drain(nil)
	if want := "no origin available: a: draining; b: full: 1 streams"; targets(moves) != "-b" || moves[1].Reason != want {
		t.Errorf("moves = %+v; want the second to stay, for %q", moves, want)
	}
}

func TestPlansOutlastNoiseButNotANewOrigin(t *testing.T) {
	even := func(w *world, earlier []lb.PlannedMove) []lb.PlannedMove {
		f := w.fleet()
		f.Earlier = earlier
		return rebalance.Plan(f, lb.MaxMoves).Moves
	}
	isSame := func(a, b lb.PlannedMove) bool { return a.Stream == b.Stream && a.To == b.To }

	for name, plan := range map[string]func(*world, []lb.PlannedMove) []lb.PlannedMove{"drain": (*world).drain, "rebalance": even} {
		random := rand.New(rand.NewPCG(1, 2))
		w := newWorld(same(12), nil, nil)
		shown := plan(w, nil)
		for range 20 {
			for i := range w.streams {
				w.streams[i].Usage.Connections = 1 + random.Float64()/10
			}
			if got := plan(w, shown); !slices.EqualFunc(got, shown, isSame) {
				t.Fatalf("%s: moves = %+v; want those that were shown, %+v", name, got, shown)
			}
		}

		got := targets(plan(newWorld(same(12), nil, nil, nil), shown))
		if strings.Count(got, "d") != len(got)/3 {
			t.Errorf("%s: the streams go to %s; want a third on the new origin", name, got)
		}
	}
}

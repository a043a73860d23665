package rebalance_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/load"
	"srsx/lb/rebalance"
)

// world is a fleet whose streams a test can move.
type world struct {
	policy     fsm.Policy
	origins    []lb.Origin
	streams    []rebalance.Stream
	cpu        map[lb.OriginID]float64
	closed     map[lb.OriginID]bool
	kinds      map[lb.OriginID]lb.Kind
	roundTrips map[string]map[lb.OriginID]time.Duration
}

// newWorld has one origin for each list of audiences, named a, b, c and so on.
func newWorld(audiences ...[]float64) *world {
	w := &world{}
	for i, list := range audiences {
		id := lb.OriginID(fmt.Sprintf("o%03d", i))
		if len(audiences) <= 26 {
			id = lb.OriginID(rune('a' + i))
		}
		w.origins = append(w.origins, lb.Origin{ID: id, Weight: lb.DefaultWeight, Endpoints: lb.Endpoints{RTMP: []string{"host:1935"}}})
		for _, connections := range list {
			w.streams = append(w.streams, rebalance.Stream{
				Name: lb.Stream{VHost: "v", App: "live", Name: strconv.Itoa(len(w.streams))}, Generation: uint64(len(w.streams)),
				Origins: []lb.OriginID{id}, Usage: fsm.Usage{Connections: connections},
			})
		}
	}
	return w
}

func same(streams int) []float64 { return slices.Repeat([]float64{1}, streams) }

func (w *world) plan(maxMoves int) lb.RebalancePlan { return rebalance.Plan(w.fleet(), maxMoves) }

func (w *world) fleet() rebalance.Fleet {
	loads := make(map[lb.OriginID]fsm.Load)
	for _, s := range w.streams {
		for _, id := range s.Origins {
			loads[id] = fsm.Load{Measured: loads[id].Measured + 1, Usage: loads[id].Usage.Plus(s.Usage)}
		}
	}
	f := rebalance.Fleet{Policy: &w.policy, Streams: w.streams, Closed: w.closed, Kinds: w.kinds, RoundTrips: w.roundTrips}
	for _, o := range w.origins {
		own := loads[o.ID]
		own.CPUPercent = w.cpu[o.ID]
		f.Origins = append(f.Origins, load.Origin{Origin: o, Gauge: w.policy.Gauge(&o, own.Measured, own, f.Scale)})
	}
	return f
}

// rebalance carries out a plan, and checks that each move is possible.
func (w *world) rebalance(t *testing.T) lb.RebalancePlan {
	t.Helper()
	plan := w.plan(lb.MaxMoves)
	moved := make(map[uint64]bool)
	for _, m := range plan.Moves {
		s := &w.streams[m.Generation]
		at := slices.Index(s.Origins, m.From)
		if at < 0 || slices.Contains(s.Origins, m.To) || moved[m.Generation] || s.Obstacle != "" {
			t.Fatalf("impossible move %+v of %+v", m, s)
		}
		moved[m.Generation] = true
		s.Origins[at] = m.To
	}
	return plan
}

// loads returns the connections of each origin.
func (w *world) loads() []float64 {
	sums := make(map[lb.OriginID]float64)
	for _, s := range w.streams {
		for _, id := range s.Origins {
			sums[id] += s.Usage.Connections
		}
	}
	list := make([]float64, len(w.origins))
	for i, o := range w.origins {
		list[i] = sums[o.ID]
	}
	return list
}

func TestPlan(t *testing.T) {
	const near, far = time.Millisecond, 100 * time.Millisecond
	for name, c := range map[string]struct {
		world  *world
		change func(w *world)
		want   string
		moves  int
	}{
		"no origin":              {world: newWorld(), want: "[]"},
		"no stream":              {world: newWorld(nil, nil), want: "[0 0]"},
		"even":                   {world: newWorld(same(5), same(5)), want: "[5 5]"},
		"as even as it can be":   {world: newWorld(same(2), same(1)), want: "[2 1]"},
		"one stream":             {world: newWorld(same(1), nil, nil), want: "[1 0 0]"},
		"a new origin":           {world: newWorld(same(9), same(9), nil), want: "[6 6 6]", moves: 6},
		"one large move, not 50": {world: newWorld(append(same(50), 50), nil), want: "[50 50]", moves: 1},
		"a giant stays alone":    {world: newWorld([]float64{2000}, same(20), nil), want: "[2000 10 10]", moves: 10},
		"giants part":            {world: newWorld([]float64{2000, 2000}, same(3), same(3)), want: "[2000 2000 6]", moves: 4},
		"an exchange":            {world: newWorld([]float64{70, 70}, []float64{30, 30, 20}, []float64{30, 30, 20}), want: "[100 100 100]", moves: 3},
		"by weight": {
			world: newWorld(same(12), nil), change: func(w *world) { w.origins[1].Weight = 300 }, want: "[3 9]", moves: 9,
		},
		"off weight 0": {
			world: newWorld(same(4), nil, nil), change: func(w *world) { w.origins[0].Weight = 0 }, want: "[0 2 2]", moves: 4,
		},
		"by bandwidth": {
			world: newWorld(same(2), same(2)), want: "[1 3]", moves: 1,
			change: func(w *world) { w.streams[0].Usage.Bandwidth = 5e6; w.streams[1].Usage.Bandwidth = 5e6 },
		},
		"up to max_streams": {
			world: newWorld(same(10), nil), change: func(w *world) { w.origins[1].MaxStreams = 2 }, want: "[8 2]", moves: 2,
		},
		"a drain keeps its streams, and gets none": {
			world: newWorld(same(6), same(2), nil), want: "[6 2 0]",
			change: func(w *world) { w.origins[0].State = lb.Draining; w.origins[2].State = lb.Draining },
		},
		"not to an ejected origin": {
			world: newWorld(same(6), nil), change: func(w *world) { w.closed = map[lb.OriginID]bool{"b": true} }, want: "[6 0]",
		},
		"not to an origin without the players' protocol": {
			world: newWorld(same(6), nil), change: func(w *world) { w.origins[0].Endpoints.HTTP = []string{"host:80"} }, want: "[6 0]",
		},
		"to another kind only with RTMP": {
			world: newWorld(same(6), nil), want: "[5 1]", moves: 1,
			change: func(w *world) {
				w.kinds = map[lb.OriginID]lb.Kind{"a": {Product: "one"}, "b": {Product: "other"}}
				for i := range 5 {
					w.streams[i].NeedsKind = true
				}
			},
		},
		"not to a saturated origin": {
			world: newWorld(same(6), nil), change: func(w *world) { w.cpu = map[lb.OriginID]float64{"a": 10, "b": 95} }, want: "[6 0]",
		},
		"off an origin that runs out of connections": {
			world: newWorld(same(20), same(20)), want: "[13 27]", moves: 7,
			change: func(w *world) {
				w.policy.Limits = fsm.Limits{Default: fsm.Usage{Connections: 1000}, ByOrigin: map[string]fsm.Usage{"a": {Connections: 20}}}
			},
		},
		"around streams that cannot move": {
			world: newWorld([]float64{5, 1, 1, 1, 1, 1}, nil), change: func(w *world) { w.streams[0].Obstacle = load.Fixed }, want: "[5 5]", moves: 5,
		},
		"not onto another copy": {
			world: newWorld(same(1), nil), change: func(w *world) { w.streams[0].Origins = []lb.OriginID{"a", "b"}; w.origins[1].Weight = 900 }, want: "[1 1]",
		},
		"within the pool": {
			world: newWorld(same(6), nil, nil), want: "[3 0 3]", moves: 3,
			change: func(w *world) {
				w.policy.Rules = []fsm.Rule{{Match: "*/*/*", Pool: "big"}}
				w.origins[0].Labels = []string{"big"}
				w.origins[2].Labels = []string{"big"}
			},
		},
		"within the region, and back to it": {
			world: newWorld(same(4), nil, same(2), nil), want: "[3 3 0 0]", moves: 3,
			change: func(w *world) {
				w.roundTrips = map[string]map[lb.OriginID]time.Duration{"": {"a": near, "b": near, "c": far, "d": far}}
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			if c.change != nil {
				c.change(c.world)
			}
			plan := c.world.rebalance(t)
			if got := fmt.Sprint(c.world.loads()); got != c.want || len(plan.Moves) != c.moves {
				t.Errorf("%s after %d moves; want %s after %d\n%+v", got, len(plan.Moves), c.want, c.moves, plan.Moves)
			}
			if again := c.world.plan(lb.MaxMoves); len(again.Moves) > 0 {
				t.Errorf("a second plan has moves: %+v", again.Moves)
			}
		})
	}
}

// One origin among a hundred changes the mean by one percent, so no other is too busy.
func TestOneNewOriginInALargeFleetFills(t *testing.T) {
	w := newWorld(append(slices.Repeat([][]float64{same(10)}, 100), nil)...)
	plan := w.rebalance(t)
	if loads := w.loads(); loads[100] != 9 || len(plan.Moves) != 9 || slices.Min(loads) != 9 {
		t.Errorf("%d moves, loads %v; want one stream from each of nine origins", len(plan.Moves), loads)
	}
}

func TestPlanStopsAtItsLimit(t *testing.T) {
	plan := newWorld(same(20), nil).plan(3)
	if len(plan.Moves) != 3 || !plan.Truncated || plan.Origins[1].StreamsAfter != 3 || plan.Origins[0].LoadAfter != 17 {
		t.Errorf("plan = %+v; want 3 moves and a truncation", plan)
	}
}

// randomWorld has streams with a Pareto distribution of audiences, on all but the last few origins.
func randomWorld(seed uint64, origins, streamsEach int, shape float64) *world {
	r := rand.New(rand.NewPCG(seed, 0))
	audiences := make([][]float64, origins)
	used := origins - r.IntN(origins/4+1)
	for range origins * streamsEach {
		at := r.IntN(used)
		audiences[at] = append(audiences[at], math.Floor(min(3/math.Pow(1-r.Float64(), 1/shape), 5000)))
	}
	return newWorld(audiences...)
}

func TestRandomFleetsEndWithinThePromise(t *testing.T) {
	for seed := range uint64(72) {
		origins := []int{3, 10, 100}[seed%3]
		w := randomWorld(seed, origins, []int{10, 30}[seed/3%2], []float64{0.7, 1, 1.5, 3}[seed/6%4])
		plan := w.rebalance(t)
		var mean float64
		largest := make(map[lb.OriginID]float64)
		for _, s := range w.streams {
			mean += s.Usage.Connections / float64(origins)
			largest[s.Origins[0]] = max(largest[s.Origins[0]], s.Usage.Connections)
		}
		var over []string
		for i, sum := range w.loads() {
			alone := largest[w.origins[i].ID]
			isGiant := alone > 1.15*mean && sum <= 1.07*alone
			if sum > 1.15*mean && !isGiant {
				over = append(over, fmt.Sprintf("%s has %.0f, its largest stream %.0f", w.origins[i].ID, sum, alone))
			}
		}
		if len(over) > 0 {
			t.Errorf("seed %d, mean %.0f, %d moves: %s", seed, mean, len(plan.Moves), strings.Join(over, "; "))
		}
		if again := w.plan(lb.MaxMoves); len(again.Moves) > 0 {
			t.Errorf("seed %d: %d moves, and then %d more", seed, len(plan.Moves), len(again.Moves))
		}
		if len(plan.Moves) > len(w.streams)/2 {
			t.Errorf("seed %d: %d moves of %d streams", seed, len(plan.Moves), len(w.streams))
		}
	}
}

func BenchmarkPlan(b *testing.B) {
	w := randomWorld(1, 1000, 100, 1.2)
	for b.Loop() {
		b.ReportMetric(float64(len(w.plan(lb.MaxMoves).Moves)), "moves")
	}
}

//go:build full && long && linux

package chaos

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"srsx/test/kit/peertest"
)

func TestMain(m *testing.M) { peertest.Main(m) }

var (
	full = flag.Bool("full", false, "run every nemesis and write the tables to test/artifacts")
	seed = flag.Uint64("seed", 0, "run the four nemeses that this seed draws from all; 0: the usual few")
	runs = flag.Int("runs", 1, "how often each nemesis runs")
	srsx = flag.String("srsx", "", "binary to test (default: built from source)")
	soak = flag.Duration("soak", 0, "run the soak for this long and write its table to test/artifacts")
)

func TestPromisesHoldUnderFaults(t *testing.T) {
	t.Parallel()
	nemeses := chosenNemeses()
	reports := make([][]Report, len(nemeses))
	var mu sync.Mutex // guards reports
	if *full {
		t.Cleanup(func() { publish(t, reports) })
	}
	for i, n := range nemeses {
		for range *runs {
			t.Run(n.Name, func(t *testing.T) {
				t.Parallel()
				r := Run(t, Config{Binary: *srsx, Nemesis: n})
				for _, v := range r.Violations {
					t.Error(v)
				}
				t.Logf("%d operations, %d frames lost, longest gap %v, recovered after %v", r.Operations, r.FramesLost, r.LongestGap, r.Recovery)
				mu.Lock()
				defer mu.Unlock()
				reports[i] = append(reports[i], r)
			})
		}
	}
}

func chosenNemeses() []Nemesis {
	if *full {
		return All()
	}
	if *seed == 0 {
		return Few()
	}

	all := All()
	rand.New(rand.NewPCG(*seed, 0)).Shuffle(len(all), reflect.Swapper(all))
	return all[:4]
}

// publish writes the table if every nemesis has run.
func publish(t *testing.T, reports [][]Report) {
	t.Helper()
	if slices.ContainsFunc(reports, func(of []Report) bool { return len(of) == 0 }) {
		return
	}
	if err := writeTable(artifactsDir(t), "chaos", tableOf(slices.Concat(reports...))); err != nil {
		t.Error(err)
	}
}

func artifactsDir(t *testing.T) string {
	t.Helper()
	return filepath.Join(peertest.Root(t), "test", "artifacts")
}

// Without -soak this is only a smoke test of the soak.
func TestPeersTakeNoMoreAsTimeGoesBy(t *testing.T) {
	t.Parallel()
	duration := *soak
	if duration == 0 {
		duration = 12 * time.Second
	}
	taken, violations := Soak(t, *srsx, duration)
	for _, v := range violations {
		t.Error(v)
	}
	table := soakTable(taken)
	t.Logf("\n%s", table)
	if *soak == 0 {
		return
	}
	if len(taken) < 4 {
		t.Fatalf("%d samples show no trend; give -soak at least five minutes", len(taken))
	}
	const most = 0.1 // allows for GC timing and a leader's extra connections
	for what, of := range map[string]func(peertest.Footprint) float64{
		"the heap":                  func(f peertest.Footprint) float64 { return f.Heap },
		"the number of goroutines":  func(f peertest.Footprint) float64 { return float64(f.Goroutines) },
		"the number of descriptors": func(f peertest.Footprint) float64 { return float64(f.Descriptors) },
	} {
		g := Growth(taken, of)
		t.Logf("%s: %+.1f %%", what, 100*g)
		if g > most {
			t.Errorf("%s has grown by %.0f %%; want a flat line", what, 100*g)
		}
	}
	if err := writeTable(artifactsDir(t), "soak", table); err != nil {
		t.Error(err)
	}
}

func soakTable(taken []Sample) string {
	var b strings.Builder
	b.WriteString("| after | live heap | goroutines | descriptors | placements | rows | agreed state | operations checked | events |\n" +
		"|---|---|---|---|---|---|---|---|---|\n")
	for _, s := range taken {
		_, _ = fmt.Fprintf(&b, "| %v | %.0f MB | %d | %d | %d | %d | %d KB | %d | %d |\n", s.After.Round(time.Second),
			s.Usage.Heap/(1<<20), s.Usage.Goroutines, s.Usage.Descriptors, s.Placements, s.Rows, s.Snapshot>>10, s.Operations, s.Events)
	}
	return b.String()
}

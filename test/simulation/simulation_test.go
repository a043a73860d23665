package simulation

import (
	"flag"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
)

var (
	first = flag.Uint64("first", 1, "the first seed to play")
	seeds = flag.Uint64("seeds", 10, "how many seeds to play")
	seed  = flag.Uint64("seed", 0, "play only this seed, and print its trace")
)

// chosenSeeds returns count seeds from -first on, or only -seed.
func chosenSeeds(count uint64) (all []uint64) {
	if *seed != 0 {
		return []uint64{*seed}
	}

	for i := range count {
		all = append(all, *first+i)
	}

	return all
}

// inBubble is synctest.Test with one processor and no garbage collection, as test/tools/repeatable.sh needs it.
func inBubble(t *testing.T, test func(*testing.T)) {
	t.Helper()

	cryptotest.SetGlobalRandom(t, 1) // for stream keys

	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	runtime.GC()

	synctest.Test(t, test)
}

// report fails the test if a seed has violations. It prints the trace of such a seed, and that of -seed.
func report(t *testing.T, played uint64, trace, violations []string) {
	t.Helper()

	if len(violations) > 0 || *seed != 0 {
		t.Logf("seed %d:\n%s", played, strings.Join(trace, "\n"))
	}

	if len(violations) > 0 {
		t.Errorf("seed %d: %s\nAgain: test/tools/simulate.sh -run %s -seed %d", played, violations[0], t.Name(), played)
	}
}

func play(t *testing.T, seed uint64) (w *world) {
	t.Helper()

	inBubble(t, func(*testing.T) {
		w = newWorld(seed)
		w.play()
	})

	return w
}

func TestSeeds(t *testing.T) {
	var total counts
	for _, s := range chosenSeeds(*seeds) {
		w := play(t, s)
		total.add(w.checker.counts)

		report(t, s, w.trace, w.checker.violations)
		if t.Failed() {
			return
		}
	}

	t.Logf("%+v", total)
}

package simulation

import (
	"flag"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

var (
	first = flag.Uint64("first", 1, "the first seed to play")
	seeds = flag.Uint64("seeds", 10*effort, "how many seeds to play")
	seed  = flag.Uint64("seed", 0, "play this one until it fails again, and print its trace")
)

// replays limits the attempts to reproduce a run.
const replays = 50

// play runs a seed once. The runtime orders simultaneous timers at random, so a seed has a few
// possible runs. One processor and no garbage collection keep them few.
func play(t *testing.T, seed uint64) (w *world) {
	t.Helper()
	runtime.GC()
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, func(*testing.T) {
		w = newWorld(seed)
		w.play()
	})
	return w
}

func TestSeeds(t *testing.T) {
	if *seed != 0 {
		replay(t)
		return
	}
	var total counts
	for s := *first; s < *first+*seeds; s++ {
		w := play(t, s)
		total.add(w.checker.counts)
		if len(w.checker.violations) > 0 {
			t.Fatalf("seed %d: %s\n\nWhat happened:\n%s\n\nAgain: go test ./test/simulation -run TestSeeds -v -seed %d",
				s, strings.Join(w.checker.violations, "\n"), strings.Join(w.trace, "\n"), s)
		}
	}
	t.Logf("%d seeds: %+v", *seeds, total)
}

// In these seeds, a claim to publish is committed after its publisher has left, or its stream has moved.
func TestPublisherFromAPartitionFollowsItsStream(t *testing.T) {
	for _, s := range slices.Repeat([]uint64{1214, 3994, 8197}, 3) {
		if w := play(t, s); len(w.checker.violations) > 0 {
			t.Fatalf("seed %d: %s", s, strings.Join(w.checker.violations, "\n"))
		}
	}
}

func replay(t *testing.T) {
	t.Helper()
	var w *world
	for range replays {
		w = play(t, *seed)
		if len(w.checker.violations) > 0 {
			t.Errorf("seed %d: %s", *seed, strings.Join(w.checker.violations, "\n"))
			break
		}
	}
	t.Logf("%+v\n%s", w.checker.counts, strings.Join(w.trace, "\n"))
}

// A failing seed is useful only if it is reproducible. Any two equal runs suffice, because
// preemption can make a single run unique.
func TestSeedsReplay(t *testing.T) {
	for s := *first; s < *first+5; s++ {
		before := [][]string{play(t, s).trace}
		for again := false; !again; {
			if len(before) > replays {
				t.Errorf("seed %d was not reproduced in %d runs", s, replays)
				break
			}
			trace := play(t, s).trace
			again = slices.ContainsFunc(before, func(other []string) bool { return slices.Equal(trace, other) })
			before = append(before, trace)
		}
	}
}

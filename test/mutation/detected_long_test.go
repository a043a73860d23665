//go:build long

package mutation

import (
	"flag"
	"maps"
	"math/rand/v2"
	"os/exec"
	"reflect"
	"slices"
	"strings"
	"testing"
)

var seed = flag.Uint64("seed", 0, "try the four mutations that this seed draws; 0: all")

func TestMutationsAreDetected(t *testing.T) {
	all := mutations()
	names := slices.Sorted(maps.Keys(all))
	if *seed != 0 {
		rand.New(rand.NewPCG(*seed, 0)).Shuffle(len(names), reflect.Swapper(names))
		names = names[:4]
	}

	for _, name := range names {
		m := all[name]
		t.Run(name, func(t *testing.T) {
			args := append([]string{"test", "-tags", "full", "-vet=off", "-overlay", m.overlay(t)}, m.test...)
			out, err := exec.CommandContext(t.Context(), "go", args...).CombinedOutput()
			if err == nil || !strings.Contains(string(out), m.failure) {
				t.Errorf("go %s = %v; want it to fail and say %q:\n%s", strings.Join(args, " "), err, m.failure, out)
			}
		})
	}
}

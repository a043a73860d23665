//go:build repeatable

package simulation

import (
	"slices"
	"testing"
)

// TestRunsRepeat needs the overlay of test/tools/repeatable.sh. test/tools/simulate.sh sets the tag together with that.
func TestRunsRepeat(t *testing.T) {
	for _, s := range chosenSeeds(20) {
		if !slices.Equal(play(t, s).trace, play(t, s).trace) {
			t.Errorf("two runs of seed %d of TestSeeds differ", s)
		}

		if !slices.Equal(playDay(t, s).trace, playDay(t, s).trace) {
			t.Errorf("two runs of seed %d of TestLaws differ", s)
		}
	}
}

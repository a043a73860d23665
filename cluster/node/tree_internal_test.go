package node

import (
	"slices"
	"strconv"
	"testing"
)

func TestParentsAreTheLevelAbove(t *testing.T) {
	replicas := make([]string, 5000)
	for i := range replicas {
		replicas[i] = strconv.Itoa(i)
	}
	for id, want := range map[string][]string{
		"no member": nil,
		"0":         nil,
		"15":        nil,
		"16":        replicas[:16],
		"271":       replicas[:16],
		"272":       replicas[16:272],
		"4367":      replicas[16:272],
		"4368":      replicas[272:4368],
	} {
		if got := parentsOf(id, replicas); !slices.Equal(got, want) {
			t.Errorf("replica %s has %d parents; want %d, from the level above", id, len(got), len(want))
		}
	}
}

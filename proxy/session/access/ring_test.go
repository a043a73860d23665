package access

import (
	"slices"
	"testing"

	"srsx/lb/group"
)

func TestOlderPeerGetsAllVisits(t *testing.T) {
	peers := slices.Repeat([]group.Member{{KeepsVisits: true}}, group.MaxBroadcast+1)
	if ringOf(peers) == nil {
		t.Error("a large group has no keepers")
	}

	peers[3].KeepsVisits = false
	if ringOf(peers) != nil {
		t.Error("visits go only to keepers, beside a release that does not ask them")
	}
}

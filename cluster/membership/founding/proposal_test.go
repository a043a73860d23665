package founding

import "testing"

// Founders of two releases must derive the same id. The wanted one is that of Python's uuid.uuid5.
func TestClusterIDFollowsFromTheProposal(t *testing.T) {
	got := Proposal{Founder: "a", Seq: 7, Peers: []string{"a", "b", "c"}}.Cluster()
	if want := "7f0dfa56-766b-53b8-9750-05db4bd4e5ba"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

package peer

import (
	"maps"
	"testing"

	"srsx/cluster/membership/gossip"
	"srsx/test/waittest"
)

func TestVisitsHaveKeepersOnlyWhileAllPeersKnowOfThem(t *testing.T) {
	t.Parallel()
	peers := startCluster(t, func(c *Config) {
		c.Media = func(question []byte) []byte { return append(question, c.Name...) }
	})
	first := peers[0]
	waittest.Eventually(t, "all peers are keepers", func() bool { return len(first.VisitKeepers()) == len(peers) })
	for _, p := range peers {
		if got := string(first.AskOne(t.Context(), p.id, []byte("from "))); got != "from "+p.config.Name {
			t.Errorf("%s answers %q", p.config.Name, got)
		}
	}
	answers := maps.Collect(first.AskSome(t.Context(), []string{first.id, peers[1].id, "gone"}, nil))
	if name := peers[1].config.Name; len(answers) != 1 || string(answers[name]) != name {
		t.Errorf("AskSome = %q; want only the answer of %s", answers, name)
	}
	if err := peers[1].gossip.UpdateMeta(func(m *gossip.Meta) { m.KeepsVisits = false }); err != nil {
		t.Fatal(err)
	}
	waittest.Eventually(t, "an older peer gets all visits", func() bool { return first.VisitKeepers() == nil })
}

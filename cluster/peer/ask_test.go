package peer

import (
	"testing"

	"srsx/test/kit/waittest"
)

func TestPeersAnswerEachOther(t *testing.T) {
	t.Parallel()
	peers := startCluster(t, func(c *Config) {
		c.Media = func(question []byte) ([]byte, error) { return append(question, c.Name...), nil }
	})

	first := peers[0]
	waittest.Eventually(t, "gossip has all peers", func() bool { return len(first.Alive()) == len(peers)-1 })

	for _, m := range first.Alive() {
		got, err := first.AskPeer(t.Context(), m.ID, []byte("from "))
		if string(got) != "from "+m.Name || !m.KeepsVisits {
			t.Errorf("%+v answers %q, %v", m, got, err)
		}
	}

	if _, err := first.AskPeer(t.Context(), "gone", nil); err == nil {
		t.Error("an unknown peer answers")
	}
}

package reconfig

import (
	"encoding/json"
	"strings"
	"testing"

	"srsx/lb/group"
)

// A peer of 0.7.0 shares channels only if all members say that.
func TestPeerSaysThatItRunsChannels(t *testing.T) {
	m := start(t, newStore(t), group.New("new", "new"))

	a, err := m.answerCheck(t.Context(), question{})
	sent, _ := json.Marshal(a)
	if err != nil || !strings.Contains(string(sent), `"runs_channels":true`) {
		t.Errorf("the answer is %s, %v; want runs_channels", sent, err)
	}
}

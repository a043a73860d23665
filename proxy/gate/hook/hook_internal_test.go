package hook

import (
	"crypto/sha256"
	"log/slog"
	"strconv"
	"testing"
)

func TestDecisionCacheIsBoundedAndClearedByConfigure(t *testing.T) {
	h := New("peer1", slog.New(slog.DiscardHandler), nil)
	for n := range 2 * maxDecisions {
		h.decisions.Add(playKey{shown: sha256.Sum256([]byte(strconv.Itoa(n)))}, decision{})
	}
	if n := h.decisions.Len(); n > maxDecisions {
		t.Errorf("%d decisions are cached; want at most %d", n, maxDecisions)
	}
	h.Configure(Config{})
	if h.decisions.Len() != 0 {
		t.Error("decisions of the old hooks are still cached")
	}
}

package sessions

import (
	"slices"
	"sync"
	"time"

	"srsx/proxy"
)

// HistoryStep is the time that one [Rate] covers.
const HistoryStep = 5 * time.Second

// HistoryLength is the number of rates that a table keeps.
const HistoryLength = int(15 * time.Minute / HistoryStep)

// Rate is the media traffic of one step, in bytes a second.
type Rate struct {
	In  int64 `json:"in"`  // from publishers, in bytes a second
	Out int64 `json:"out"` // to viewers and edges, in bytes a second
}

type history struct {
	mu      sync.Mutex // guards the fields below
	at      time.Time  // of the last sample
	in, out int64      // bytes at that time
	rates   []Rate
}

// Sample extends the history if a new step has begun. Call it several times in each step.
func (t *Table) Sample(now time.Time) {
	h := &t.history
	h.mu.Lock()
	defer h.mu.Unlock()
	if now.Truncate(HistoryStep).Equal(h.at.Truncate(HistoryStep)) {
		return
	}
	var in, out int64
	for key, sum := range t.totals() {
		if key.kind != string(proxy.KindPull) {
			in += sum.in
		}
		out += sum.out
	}
	if !h.at.IsZero() {
		seconds := now.Sub(h.at).Seconds()
		h.rates = append(h.rates, Rate{int64(float64(in-h.in) / seconds), int64(float64(out-h.out) / seconds)})
		h.rates = h.rates[max(len(h.rates)-HistoryLength, 0):]
	}
	h.at = now
	h.in = in
	h.out = out
}

// Rates returns the traffic of up to 15 minutes, oldest first.
func (t *Table) Rates() []Rate {
	t.history.mu.Lock()
	defer t.history.mu.Unlock()
	return slices.Clone(t.history.rates)
}

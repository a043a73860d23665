package locate

import (
	"context"
	"slices"
	"time"
)

// observations are what a peer sees and no edge can report.
type observations struct {
	// Unreached has a listener by the name of its edge. Other peers only show it: each must try the edge itself.
	Unreached map[string]string `json:"unreached,omitempty"`
	Rates     map[string]int64  `json:"rates,omitempty"` // see [Config.Published]

	heard time.Time
}

// observe tells all peers this one's observations, if it has any.
func (l *Locator) observe(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, maxSilence)
	defer cancel()

	seen := &observations{Unreached: make(map[string]string)}

	l.mu.Lock()
	message := news{From: l.config.Group.Self().Name, Bystander: l.isBystander(), Seen: seen}
	needsRates := slices.ContainsFunc(l.board.edges, func(e *edge) bool { return e.MaxBandwidth > 0 })
	for _, e := range l.board.edges {
		if listener := e.unreachedListener(time.Now()); listener != "" {
			seen.Unreached[e.Name] = listener
		}
	}
	l.mu.Unlock()

	if needsRates && l.config.Published != nil {
		seen.Rates = l.config.Published()
	}
	if len(seen.Unreached)+len(seen.Rates) == 0 {
		return
	}

	l.hear(news{From: message.From, Seen: seen})
	callNews.Tell(ctx, l.config.Group.Others(), message)
}

// publishedRate returns the bytes a second that a stream's encoder sends to any peer, or 0. It needs l.mu.
func (l *Locator) publishedRate(stream string) (rate int64) {
	for _, seen := range l.observed {
		rate = max(rate, seen.Rates[stream])
	}

	return rate
}

// unreachedAt returns the base URL of an edge at which the viewers of any peer do not arrive, or "". It needs l.mu.
func (l *Locator) unreachedAt(name string) string {
	e := l.board.find(name)
	for _, seen := range l.observed {
		if listener := seen.Unreached[name]; listener != "" && e != nil {
			return e.Base(listener, "http")
		}
	}

	return ""
}

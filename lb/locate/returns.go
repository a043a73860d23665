package locate

import (
	"context"
	"time"

	"srsx/lb"
)

// maxMoved bounds the viewers whose new edge a peer remembers.
const maxMoved = 1 << 16

// Return is an HLS viewer that asks again for each playlist. All fields are its own claims.
type Return struct {
	ID      string
	First   string // the base URL of its first edge; it is only compared with those of known edges
	HasLeft bool   // that edge has failed or refused it
}

// LocateAgain keeps a viewer at its edge while that serves, even if it is full. Otherwise it chooses another.
func (l *Locator) LocateAgain(ctx context.Context, question lb.EdgeQuestion, viewer Return) []lb.EdgeSite {
	id := hashOf(viewer.ID)
	current, hasMoved := l.moved.Get(id)
	if !hasMoved && !viewer.HasLeft {
		current = viewer.First
	}

	sites := l.servingAt(current)
	if len(sites) > 0 {
		return sites
	}

	sites = l.choose(ctx, question, viewer.First)
	if len(sites) == 0 {
		return l.servingAt(viewer.First)
	}

	l.moved.Add(id, sites[0].Base("http", "http"))

	return sites
}

// servingAt returns the edge with a base URL, if it serves viewers.
func (l *Locator) servingAt(base string) []lb.EdgeSite {
	l.mu.Lock()
	defer l.mu.Unlock()

	for _, e := range l.board.edges {
		if e.isAt(base) && e.outage(time.Now()) == "" {
			return []lb.EdgeSite{e.EdgeSite}
		}
	}

	return nil
}

func (e *edge) isAt(base string) bool {
	return base != "" && e.Host != "" && e.Base("http", "http") == base
}

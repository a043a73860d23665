package locate

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"srsx/lb"
)

// Explain ranks all edges as [Board.Choose] does, and counts no viewer.
func (b *Board) Explain(v Viewer, now time.Time) lb.EdgeChoice {
	candidates := b.judge(&v, now)
	slices.SortFunc(candidates, func(a, b candidate) int { return compare(&a, &b) })

	choice := lb.EdgeChoice{Stream: v.Stream, Region: v.Region, Guarded: v.Guarded, Edges: []lb.RankedEdge{}}
	for i, c := range candidates {
		ranked := lb.RankedEdge{EdgeLoad: c.load(now), Rank: i + 1, Why: c.merits(&v)}
		if c.room == none {
			ranked.Rank = 0
			ranked.Why = c.refusal(now)
		}

		choice.Edges = append(choice.Edges, ranked)
	}

	return choice
}

func (c *candidate) refusal(now time.Time) string {
	switch c.obstacle {
	case lb.EdgeSilent:
		return fmt.Sprintf("no report for %v", now.Sub(c.heard).Round(time.Second))
	case lb.EdgeNotReady:
		return c.NotReady
	default:
		return c.obstacle
	}
}

// merits lists what ranks an edge, the weightiest first.
func (c *candidate) merits(v *Viewer) string {
	merits := []string{[...]string{
		ample: "has room", scarce: "has little room", promised: "its room is promised to viewers on their way", none: "",
	}[c.room]}

	if c.downgrade > 0 {
		merits = slices.Insert(merits, 0, "has no TLS")
	}

	if v.Region != "" {
		merits = append(merits, [...]string{"in the region", "outside the region"}[c.distance])
	}

	if !v.Guarded {
		merits = append(merits, [...]string{
			pulling: "pulls the stream", quiet: "needs a new pull",
			crowded: "busier than others, with a crowd on this stream", busy: "busier than others, needs a new pull",
		}[c.fit])
	}

	return strings.Join(merits, ", ")
}

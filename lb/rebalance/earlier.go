package rebalance

import (
	"math"
	"slices"

	"srsx/lb"
)

// tolerance is the share by which a level may differ between an earlier plan and a fresh one. It covers the
// changes of a bit rate from one report to the next.
const tolerance = 0.25

// resembles reports whether two plans divide the load about equally, whichever origin gets which share.
func (p *planner) resembles(other *planner) bool {
	ours := slices.SortedFunc(slices.Values(p.origins), byLevel)
	theirs := slices.SortedFunc(slices.Values(other.origins), byLevel)
	return slices.EqualFunc(ours, theirs, func(a, b *origin) bool {
		return math.Abs(a.level-b.level) <= tolerance*max(a.level, b.level)
	})
}

// repeat makes the moves of an earlier rebalance, and reports whether all of them are still possible.
func (p *planner) repeat(groups []*group, earlier []lb.PlannedMove) bool {
	for _, g := range groups {
		g.measure()
	}

	for _, m := range earlier {
		if p.isFull() || !slices.ContainsFunc(groups, func(g *group) bool { return g.tryMove(m) }) {
			return false
		}
	}
	return true
}

// tryMove makes a move if the group has its stream and its target.
func (g *group) tryMove(m lb.PlannedMove) bool {
	to := g.member(m.To)
	if to == nil {
		return false
	}

	items := g.strays
	if from := g.member(m.From); from != nil {
		items = g.items[from]
	}
	i := slices.IndexFunc(items, func(it item) bool { return it.Generation == m.Generation && it.on.ID == m.From })
	if i < 0 || !to.accepts(items[i].on) || !g.mayMove(items[i], to) {
		return false
	}

	g.move(items[i], to, m.Reason)
	return true
}

// member returns nil for an origin outside the group.
func (g *group) member(id lb.OriginID) *origin {
	for _, o := range g.members {
		if o.ID == id {
			return o
		}
	}
	return nil
}

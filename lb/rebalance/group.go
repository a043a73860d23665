package rebalance

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"srsx/fsm"
	"srsx/lb"
)

// group is the origins that the policy prefers for some streams, and those of the streams that may move.
type group struct {
	*planner

	members []*origin
	items   map[*origin][]item // ascending by size
	strays  []item             // on an origin that is no member

	// See [group.measure].
	mean, plainMean, meanFullness float64
	// small is the size below which a stream moves only to get an origin within the trigger.
	small float64
}

// groups returns the groups, the smallest first: its streams have the least choice.
func (p *planner) groups(f *Fleet) (groups []*group) {
	type choice struct{ pool, backup, peer string }
	byID := make(map[lb.OriginID]*origin, len(p.origins))
	for _, o := range p.origins {
		byID[o.ID] = o
	}
	byChoice := make(map[choice]*group)
	byMembers := make(map[string]*group) // the peers of a site share a group
	for i := range f.Streams {
		s := &f.Streams[i]
		items := itemsOf(s, byID, f.Scale)
		if s.Obstacle != "" {
			continue
		}
		rule := f.Policy.RuleOf(s.Name)
		key := choice{rule.Pool, rule.Backup, s.Peer}
		roundTrips := f.RoundTrips[s.Peer]
		if byChoice[key] == nil {
			g := p.newGroup(rule, roundTrips)
			if byMembers[g.key()] == nil {
				byMembers[g.key()] = g
				groups = append(groups, g)
			}
			byChoice[key] = byMembers[g.key()]
		}
		for _, it := range items {
			byChoice[key].add(it, roundTrips)
		}
	}
	for _, o := range p.origins {
		slices.Sort(o.sizes)
	}
	for _, g := range groups {
		for _, items := range g.items {
			slices.SortStableFunc(items, bySize)
		}
		slices.SortStableFunc(g.strays, bySize)
	}
	slices.SortStableFunc(groups, func(a, b *group) int { return cmp.Compare(len(a.members), len(b.members)) })
	return slices.DeleteFunc(groups, func(g *group) bool { return len(g.members) == 0 })
}

// itemsOf returns a stream on each of its origins that is up, and adds it to their sizes.
func itemsOf(s *Stream, byID map[lb.OriginID]*origin, scale fsm.Scale) (items []item) {
	size := scale.Demand(s.Usage)
	for _, id := range s.Origins {
		if o := byID[id]; o != nil {
			o.sizes = append(o.sizes, size)
			items = append(items, item{s, o, size})
		}
	}
	return items
}

// newGroup has the origins of the rule's pool, or else of its backup, that are in the nearest site.
func (p *planner) newGroup(rule fsm.Rule, roundTrips map[lb.OriginID]time.Duration) *group {
	inPool := func(pool string) []*origin {
		return slices.DeleteFunc(slices.Clone(p.origins), func(o *origin) bool {
			outside := pool != "" && !slices.Contains(o.Labels, pool)
			return outside || o.Weight == 0
		})
	}
	members := inPool(rule.Pool)
	if len(members) == 0 && rule.Backup != "" {
		members = inPool(rule.Backup)
	}
	members = lb.Nearest(members, func(o *origin) time.Duration { return roundTrips[o.ID] })
	g := &group{planner: p, members: members, items: make(map[*origin][]item, len(members))}
	for _, o := range members {
		g.items[o] = nil
	}
	return g
}

func (g *group) key() string {
	var key strings.Builder
	for _, o := range g.members {
		key.WriteString(string(o.ID) + "\x00")
	}
	return key.String()
}

// add leaves a stream alone if its origin only seems far, because the round trip is not known yet.
func (g *group) add(it item, roundTrips map[lb.OriginID]time.Duration) {
	_, isMember := g.items[it.on]
	isUnknown := len(roundTrips) > 0 && roundTrips[it.on.ID] == 0
	switch {
	case isMember:
		g.items[it.on] = append(g.items[it.on], it)
	case !isUnknown:
		g.strays = append(g.strays, it)
	}
}

// measure finds the members' means. A stream that exceeds the mean by itself needs an origin of its own, so
// g.mean leaves both out. Otherwise one such stream would make any division of the rest look even.
func (g *group) measure() {
	var demand, weight, fullness, streams float64
	var large []item
	for _, o := range g.members {
		demand += o.Demand()
		weight += o.weight()
		streams += float64(o.Streams)
		fullness += o.fullness * o.weight()
		for _, size := range o.sizes[max(len(o.sizes)-len(g.members), 0):] {
			large = append(large, item{on: o, size: size})
		}
	}
	g.meanFullness = fullness / weight
	g.plainMean = demand / weight
	slices.SortStableFunc(large, bySize)
	for _, it := range slices.Backward(large) {
		isGiant := it.size/it.on.weight() > (1+trigger)*demand/weight
		if !isGiant || weight <= it.on.weight() {
			break
		}
		demand -= it.size
		weight -= it.on.weight()
	}
	g.mean = max(demand, 0) / weight
	g.small = demand / max(streams, 1) / 2
}

// move adds a move to the plan.
func (g *group) move(it item, to *origin, reason string) {
	transfer(it, it.on, to)
	items := g.items[it.on]
	first, _ := slices.BinarySearchFunc(items, it, bySize)
	for i := g.upTo(it.on, it.size) - 1; i >= first; i-- {
		if items[i].Stream == it.Stream {
			g.items[it.on] = slices.Delete(items, i, i+1)
			break
		}
	}
	g.moved[it.Stream] = true
	g.moves = append(g.moves, move{it, to, reason})
}

// undo takes back the moves after the first n. Their streams must have been on members.
func (g *group) undo(n int) {
	for _, m := range slices.Backward(g.moves[n:]) {
		transfer(m.item, m.to, m.on)
		g.items[m.on] = slices.Insert(g.items[m.on], g.upTo(m.on, m.size), m.item)
		delete(g.moved, m.Stream)
	}
	g.moves = g.moves[:n]
}

// upTo counts the movable streams of an origin that are no larger than size.
func (g *group) upTo(o *origin, size float64) int {
	const rounding = 1e-9
	n, _ := slices.BinarySearchFunc(g.items[o], size+rounding, func(it item, bound float64) int { return cmp.Compare(it.size, bound) })
	return n
}

// mayMove reports whether a stream may go to an origin. It must not make that origin busy, unless the one
// that it leaves is busier still.
func (g *group) mayMove(it item, to *origin) bool {
	if g.moved[it.Stream] || !it.suits(to) {
		return false
	}
	return g.hasRoom(to.fullnessWith(it.Usage), it.on.fullness)
}

func (g *group) hasRoom(fullness, ofSource float64) bool {
	isRelaxed := fullness < fsm.NearlyFull && !fsm.IsBusy(fullness, g.meanFullness)
	return isRelaxed || fullness < ofSource
}

// largestFor returns the largest stream of an origin, up to a size, that may go to another.
func (g *group) largestFor(from, to *origin, size float64) (item, bool) {
	for _, it := range slices.Backward(g.items[from][:g.upTo(from, size)]) {
		if g.mayMove(it, to) {
			return it, true
		}
	}
	return item{}, false
}

// takers returns the first few members that accept the streams of an origin, in an order.
func (g *group) takers(from *origin, order func(a, b *origin) int) (first []*origin) {
	const few = 8
	for _, o := range g.members {
		at := len(first)
		for at > 0 && order(o, first[at-1]) < 0 {
			at--
		}
		if at < few && o.accepts(from) && g.hasRoom(o.fullness, from.fullness) {
			first = slices.Insert(first, at, o)
			first = first[:min(len(first), few)]
		}
	}
	return first
}

func bySize(a, b item) int { return cmp.Compare(a.size, b.size) }

package rebalance

import (
	"cmp"
	"slices"
)

const (
	// An origin is treated if its level is off the mean by more than trigger, until it is within goal.
	trigger = 0.12
	goal    = 0.06
	// promise is what the documentation allows the busiest origin above the mean.
	promise = 0.15
	// tight is the fullness from which an origin gives streams away whatever its weight, and gets none back.
	tight = 0.7
)

// The reasons for moves, as operators see them.
const (
	reasonStray = "a nearer origin, or one in its pool, has room"
	reasonTight = "its origin runs out of "
	reasonAbove = "its origin is above the mean"
	reasonRoom  = "it makes room for a larger stream"
	reasonBelow = "the other origin is below the mean"
)

// even takes the steps that the package comment lists.
func (g *group) even() {
	g.measure()
	g.bringBack()
	g.measure()
	for _, o := range g.members {
		g.relieve(o)
	}
	order := slices.SortedStableFunc(slices.Values(g.members), byLevel)
	for _, o := range slices.Backward(order) {
		if o.level > g.ceiling(o, trigger) && g.mayTreat(o) {
			g.lower(o)
		}
	}
	for _, o := range order {
		if o.level < g.mean*(1-trigger) && g.mayTreat(o) {
			g.raise(o)
		}
	}
}

// ceiling is the highest level for an origin: some margin above the mean, or a little above its largest
// stream. That allowance breaks the promise only where the stream does so by itself.
func (g *group) ceiling(o *origin, margin float64) float64 {
	const rounding = 1e-9
	alone := o.largest() / o.weight()
	allowed := alone * (1 + margin/2)
	if alone <= g.plainMean*(1+promise) {
		allowed = max(alone, min(allowed, g.plainMean*(1+trigger)))
	}
	return max(g.mean*(1+margin), allowed) * (1 + rounding)
}

func (g *group) bringBack() {
	for _, it := range slices.Backward(g.strays) {
		if g.isFull() {
			return
		}
		if g.moved[it.Stream] {
			continue
		}
		takers := g.takers(it.on, byLevel)
		i := slices.IndexFunc(takers, func(to *origin) bool {
			return it.suits(to) && to.fullnessWith(it.Usage) < tight
		})
		if i >= 0 {
			g.move(it, takers[i], reasonStray)
		}
	}
}

// relieve moves streams off an origin that is much fuller than the others.
func (g *group) relieve(o *origin) {
	limit := max(tight, g.meanFullness*(1+promise))
	if o.fullness < limit || !g.mayTreat(o) {
		return
	}
	_, resource := o.Fullness()
	target := limit * (1 - goal)
	for o.fullness > target && len(g.items[o]) > 0 && !g.isFull() {
		excess := max(o.Demand()*(1-target/o.fullness), g.items[o][0].size)
		moved := false
		for _, to := range g.takers(o, func(a, b *origin) int { return cmp.Compare(a.fullness, b.fullness) }) {
			it, found := g.largestFor(o, to, excess)
			if found && to.fullnessWith(it.Usage) < o.fullness*(1-goal) {
				g.move(it, to, reasonTight+string(resource))
				moved = true
				break
			}
		}
		if !moved {
			return
		}
	}
}

// lower brings an origin down to the goal if its streams fit elsewhere. If that is not enough for the trigger,
// a large stream has to go first, which may spare the small ones their moves.
func (g *group) lower(o *origin) {
	for {
		start := len(g.moves)
		g.shed(o, goal, reasonAbove)
		if o.level <= g.ceiling(o, trigger) || g.isFull() {
			return
		}
		g.undo(start)
		if !g.exchange(o) && !g.improve(o) {
			g.shed(o, goal, reasonAbove)
			return
		}
		if o.level <= g.ceiling(o, trigger) {
			return
		}
	}
}

// shed moves streams to origins that stay within the goal, until o is within a margin.
func (g *group) shed(o *origin, margin float64, reason string) {
	for o.level > g.ceiling(o, margin) && !g.isFull() {
		it, to := g.fit(o, (o.level-g.ceiling(o, margin))*o.weight())
		isNeedless := it.size < g.small && o.level <= g.ceiling(o, trigger)
		if to == nil || isNeedless {
			return
		}
		g.move(it, to, reason)
	}
}

// fit returns the smallest stream that removes all the excess, or else the largest that fits somewhere.
func (g *group) fit(from *origin, excess float64) (it item, to *origin) {
	size := excess
	if i := g.upTo(from, excess); i < len(g.items[from]) {
		isEnough := i > 0 && g.items[from][i-1].size >= excess
		if !isEnough {
			size = g.items[from][i].size
		}
	}
	for _, to := range g.takers(from, byLevel) {
		room := (g.mean*(1+goal) - to.level) * to.weight()
		if it, found := g.largestFor(from, to, min(size, room)); found {
			return it, to
		}
	}
	return item{}, nil
}

// exchange moves a stream that fits nowhere to an origin that then sheds smaller ones. It tries the smallest
// stream that removes the excess, then the next smaller ones. A stream that is most of its origin's load stays.
func (g *group) exchange(from *origin) bool {
	const maxStreams = 3 // to try
	excess := (from.level - g.ceiling(from, trigger)) * from.weight()
	end := min(g.upTo(from, excess)+1, g.upTo(from, from.Demand()/2))
	takers := slices.SortedStableFunc(slices.Values(g.members), byLevel)
	for _, it := range slices.Backward(slices.Clone(g.items[from][max(end-maxStreams, 0):end])) {
		for _, to := range takers {
			if g.couldMakeRoom(to, it) && g.tryExchange(it, to) {
				return true
			}
		}
	}
	return false
}

// couldMakeRoom reports whether an origin would have room for a stream without its smaller ones.
func (g *group) couldMakeRoom(to *origin, it item) bool {
	if g.trials == 0 || !to.accepts(it.on) || g.moved[it.Stream] || !it.suits(to) {
		return false
	}
	kept := to.Demand()
	for _, smaller := range g.items[to][:g.upTo(to, it.size*(1-goal))] {
		kept -= smaller.size
	}
	return kept+it.size <= max(g.mean*(1+trigger)*to.weight(), it.size*(1+goal))
}

// tryExchange keeps its moves only if both origins end up clearly below the level that the source had.
func (g *group) tryExchange(it item, to *origin) bool {
	g.trials--
	from := it.on
	start := len(g.moves)
	level := from.level
	fullness := from.fullness
	g.move(it, to, reasonAbove)
	g.shed(to, trigger, reasonRoom)
	isBetter := max(from.level, to.level) < level*(1-goal/4)
	if !isBetter || to.level > g.ceiling(to, trigger) || !g.hasRoom(to.fullness, fullness) {
		g.undo(start)
		return false
	}
	// The room is made first, except by streams that need the place of the large one.
	turn := func(m move) int {
		switch {
		case m.Stream == it.Stream:
			return 1
		case m.to == from:
			return 2
		default:
			return 0
		}
	}
	slices.SortStableFunc(g.moves[start:], func(a, b move) int { return turn(a) - turn(b) })
	return true
}

// improve makes the single move that lowers the higher of two origins most.
func (g *group) improve(from *origin) bool {
	var best item
	var bestTo *origin
	lowest := from.level * (1 - goal/4)
	for _, to := range g.takers(from, byLevel) {
		for _, it := range g.items[from] {
			higher := max(from.level-it.size/from.weight(), to.level+it.size/to.weight())
			if higher < lowest && g.mayMove(it, to) {
				best = it
				bestTo = to
				lowest = higher
			}
		}
	}
	if bestTo != nil {
		g.move(best, bestTo, reasonAbove)
	}
	return bestTo != nil
}

// raise gives an origin the streams that others can spare. While it has less than half its share, it may
// also take those that leave a gap elsewhere.
func (g *group) raise(o *origin) {
	for o.level < g.mean*(1-goal) && !g.isFull() {
		it, found := g.spare(o, g.mean*(1-trigger))
		if !found && o.level < g.mean/2 {
			it, found = g.spare(o, 0)
		}
		isNeedless := it.size < g.small && o.level >= g.mean*(1-trigger)
		if !found || isNeedless {
			return
		}
		g.move(it, o, reasonBelow)
	}
}

// spare returns the largest stream that fits on an origin, and leaves its own at least at that origin's new level
// and at floor. Among equals it takes from the busiest.
func (g *group) spare(to *origin, floor float64) (best item, found bool) {
	if !g.hasRoom(to.fullness, 1) {
		return item{}, false
	}
	room := (g.mean*(1+goal) - to.level) * to.weight()
	for _, from := range g.members {
		if !to.accepts(from) {
			continue
		}
		untilEqual := (from.level - to.level) / (1/from.weight() + 1/to.weight())
		it, ok := g.largestFor(from, to, min(room, untilEqual, (from.level-floor)*from.weight()))
		if !ok {
			continue
		}
		if !found || cmp.Or(bySize(it, best), byLevel(from, best.on)) > 0 {
			best = it
			found = true
		}
	}
	return best, found
}

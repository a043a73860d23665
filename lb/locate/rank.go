package locate

import (
	"cmp"
	"slices"
	"time"

	"srsx/lb"
)

const (
	// maxNamed is the number of edges in an answer.
	maxNamed = 3
	// reserve is the fullness from which an edge gets viewers only if all others are as full. The rest is for
	// errors of the estimate.
	reserve = 0.95

	// An edge is busy if it is more than minBusy full, and more than busyMargin above the average.
	minBusy    = 0.5
	busyMargin = 0.05
	// crowd is the audience that is worth another pull. It moves on from a busy edge, so that the many small
	// streams there can grow without one.
	crowd = 200
)

// Viewer is a question with what the peer knows about it.
type Viewer struct {
	lb.EdgeQuestion

	Region string // empty: none
	// Guarded makes the choice ignore the stream's pulls, which would show that it is live. Its bit rate counts only
	// for a redirect, and only below the guess, which would keep the viewer from an edge with room.
	Guarded bool
	// Rate is what the stream's encoder sends, in bytes a second; 0: unknown.
	Rate int64
	// Avoids is the base URL of an edge that the viewer has left; may be empty.
	Avoids string
	// Choosers is the number of peers that send viewers to edges, at least 1. Until the next reports, a peer
	// assumes that each of them has done as it has.
	Choosers int
	// Uncounted means that the answer reserves no room.
	Uncounted bool
}

func (v *Viewer) usesRate() bool { return !v.Guarded || v.Listener != "" }

// room is how sure a viewer's place at an edge is, from best to worst.
type room int

const (
	ample    room = iota
	scarce        // other peers may have promised it
	promised      // this peer has promised it, to viewers that may not come
	none
)

// fit is how well a stream suits an edge, from best to worst.
type fit int

const (
	pulling fit = iota
	quiet       // it needs a new pull
	crowded     // it is busy, and the stream has a crowd there
	busy        // it is busy, and needs a new pull
)

// candidate is an edge as judged for one viewer.
type candidate struct {
	*edge

	pull     lb.EdgePull
	isPulled bool
	audience int // of the stream, with the viewers on their way
	needs    amount
	carried  amount  // by its report
	expected float64 // fullness, with the viewers on their way

	downgrade int // 1 if the viewer would lose its TLS, else 0
	room      room
	obstacle  string // why there is no room
	distance  int    // 0 in the viewer's region, else 1
	fit       fit
	score     uint64 // of rendezvous hashing
}

// Choose returns up to three edges for a viewer, the best first, and counts the viewer at that one.
func (b *Board) Choose(v Viewer, now time.Time) []lb.EdgeSite {
	candidates := b.judge(&v, now)

	best := make([]*candidate, 0, maxNamed+1)
	for i := range candidates {
		c := &candidates[i]
		if c.room == none || (v.Listener != "" && !c.isWithinShare(v.Choosers)) {
			continue
		}

		at, _ := slices.BinarySearchFunc(best, c, compare)
		if at < maxNamed {
			best = slices.Insert(best, at, c)[:min(len(best)+1, maxNamed)]
		}
	}

	if len(best) > 0 && !v.Uncounted {
		best[0].book(booking{now, hashOf(v.Stream), best[0].needs})
	}

	sites := make([]lb.EdgeSite, len(best))
	for i, c := range best {
		sites[i] = c.EdgeSite
	}

	return sites
}

// isWithinShare reports whether the viewer would still fit if each peer sent as many as this one. A peer may
// always send one, or the last places would stay empty.
func (c *candidate) isWithinShare(choosers int) bool {
	own := c.booked.plus(1, c.needs)
	ofAnother := amount{float64(len(c.bookings) + 1), own.bandwidth} // they share the pulls

	return len(c.bookings) == 0 || c.holds(c.carried.plus(1, own).plus(float64(choosers-1), ofAnother))
}

// compare puts the better edge first. Where room is short, viewers spread evenly.
func compare(a, b *candidate) int {
	switch {
	case a.downgrade != b.downgrade && a.room != none && b.room != none:
		return cmp.Compare(a.downgrade, b.downgrade)
	case a.room == none && b.room == none:
		return cmp.Compare(a.Name, b.Name)
	case a.room != b.room:
		return cmp.Compare(a.room, b.room)
	case a.room != ample && a.expected != b.expected:
		return cmp.Compare(a.expected, b.expected)
	default:
		return cmp.Or(cmp.Compare(a.distance, b.distance), cmp.Compare(a.fit, b.fit), cmp.Compare(b.score, a.score))
	}
}

// judge returns a candidate for each edge. The result is valid until the next call.
func (b *Board) judge(v *Viewer, now time.Time) []candidate {
	stream := hashOf(v.Stream)

	b.candidates = b.candidates[:0]
	for _, e := range b.edges {
		c := candidate{edge: e, score: mix(stream ^ e.hash), obstacle: cmp.Or(e.outage(now), e.mismatch(v, now))}
		if v.Region != "" && v.Region != e.Region {
			c.distance = 1
		}

		if v.TLS && !e.Ports[cmp.Or(v.Listener, "http")].TLS {
			c.downgrade = 1
		}

		if v.usesRate() {
			c.pull = e.pulls[stream]
		}

		if !v.Guarded {
			_, c.isPulled = e.pulls[stream]
			c.audience = c.pull.Viewers + v.Choosers*e.awaited[stream]
		}

		b.candidates = append(b.candidates, c)
	}

	rate := medianRate(b.candidates)
	if v.usesRate() {
		rate = cmp.Or(rate, v.Rate)
	}

	for i := range b.candidates {
		b.candidates[i].judgeRoom(v, rate)
	}

	if !v.Guarded { // without its pulls, only a fixed order keeps a stream's viewers together
		judgeFits(b.candidates)
	}

	return b.candidates
}

// mismatch returns why a viewer cannot use an edge's addresses, or "".
func (e *edge) mismatch(v *Viewer, now time.Time) string {
	if e.Host == "" {
		return "no -public-host"
	}

	if e.isAt(v.Avoids) || e.missed[cmp.Or(v.Listener, "http")].bars(v.Client, now) {
		return "viewers do not arrive there"
	}

	if v.Listener == "" {
		return ""
	}

	port, isOn := e.Ports[v.Listener]
	if !isOn || (v.TLS && !port.TLS) {
		return "lacks the viewer's protocol"
	}

	return ""
}

// medianRate returns what the edges measure for one viewer of the stream, or 0.
func medianRate(candidates []candidate) int64 {
	var rates []int64
	for i := range candidates {
		if c := &candidates[i]; c.pull.Rate > 0 && c.obstacle == "" {
			rates = append(rates, c.pull.Rate)
		}
	}

	if len(rates) == 0 {
		return 0
	}

	slices.Sort(rates)

	return rates[len(rates)/2]
}

func (c *candidate) judgeRoom(v *Viewer, streamRate int64) {
	c.needs = amount{1, float64(cmp.Or(c.pull.Rate, streamRate, c.usualRate()))}
	if !c.isPulled && c.audience == 0 {
		c.needs.sessions++ // for the pull
	}

	c.carried = c.used()
	if c.pull.Rate == 0 && streamRate > 0 { // the edge has guessed
		c.carried.bandwidth = max(c.carried.bandwidth+float64(c.pull.Viewers)*float64(streamRate-DefaultRate), 0)
	}

	if v.Guarded {
		c.needs.bandwidth = min(c.needs.bandwidth, float64(c.usualRate()))
		c.carried.bandwidth = min(c.carried.bandwidth, c.used().bandwidth)
	}

	withViewer := c.carried.plus(1, c.needs)
	c.expected, _ = c.fullness(c.carried.plus(float64(v.Choosers), c.booked))

	switch {
	case c.obstacle != "":
		c.room = none
	case !c.holds(withViewer):
		_, tightest := c.fullness(withViewer)
		c.room = none
		c.obstacle = "no room in " + tightest
	case !c.holds(withViewer.plus(1, c.booked)):
		c.room = promised
	case c.expected >= reserve || !c.holds(withViewer.plus(float64(v.Choosers), c.booked)):
		c.room = scarce
	}
}

// judgeFits bounds the loads. It compares each edge with the others at its distance.
func judgeFits(candidates []candidate) {
	var sum, count [2]float64
	for i := range candidates {
		if c := &candidates[i]; c.room != none {
			sum[c.distance] += c.expected
			count[c.distance]++
		}
	}

	for i := range candidates {
		c := &candidates[i]
		isBusy := c.expected > minBusy && c.expected > sum[c.distance]/count[c.distance]+busyMargin

		switch {
		case isBusy && c.audience >= crowd:
			c.fit = crowded
		case c.isPulled:
			c.fit = pulling
		case isBusy && c.audience == 0:
			c.fit = busy
		default:
			c.fit = quiet
		}
	}
}

// Package locate chooses the edge for a viewer.
//
// Edges report to all peers, and each peer chooses alone, so a choice needs no leader and no write to the log.
// A [Board] has the reports and makes the choice (rank.go), without clock or I/O. A [Locator] keeps the boards of
// all peers up to date.
package locate

import (
	"cmp"
	"hash/fnv"
	"maps"
	"math"
	"slices"
	"time"

	"srsx/lb"
)

// DefaultRate is assumed for a viewer until something is measured: 2 Mbit/s, in bytes a second.
const DefaultRate = 250_000

// Board is what one peer knows of the edges. The zero value is ready. It is not safe for concurrent use.
type Board struct {
	edges      []*edge     // by name
	candidates []candidate // reused by each choice
}

// edge is the last report of an edge, and the viewers that this peer has sent there and that it may lack.
type edge struct {
	lb.EdgeReport

	hash  uint64
	heard time.Time
	pulls map[uint64]lb.EdgePull // by the stream's hash

	missed map[string]misses // by listener

	bookings []booking      // the oldest first
	booked   amount         // their sum
	awaited  map[uint64]int // their number, by the stream's hash
}

// booking is a viewer on its way to an edge.
type booking struct {
	made   time.Time
	stream uint64
	needs  amount
}

// amount is some of an edge's resources.
type amount struct{ sessions, bandwidth float64 }

func (a amount) plus(times float64, b amount) amount {
	return amount{a.sessions + times*b.sessions, a.bandwidth + times*b.bandwidth}
}

// Hear records a report, unless a later one has overtaken it.
func (b *Board) Hear(report lb.EdgeReport, now time.Time) {
	at, isKnown := slices.BinarySearchFunc(b.edges, report.Name, compareName)
	if !isKnown {
		b.edges = slices.Insert(b.edges, at, &edge{hash: hashOf(report.Name), awaited: make(map[uint64]int), missed: make(map[string]misses)})
	}

	e := b.edges[at]
	if report.Made <= e.Made && !e.isSilent(now) { // after a silence, its clock may have been set back
		return
	}

	maps.DeleteFunc(e.missed, func(listener string, _ misses) bool { return report.Arrivals[listener] != e.Arrivals[listener] })

	e.EdgeReport = report
	e.heard = now
	e.pulls = make(map[uint64]lb.EdgePull, len(report.Pulls))
	for _, pull := range report.Pulls {
		e.pulls[hashOf(pull.Stream)] = pull
	}

	e.settle(now.Add(-arrivalTime))
}

func compareName(e *edge, name string) int { return cmp.Compare(e.Name, name) }

// find returns the edge with a name, or nil.
func (b *Board) find(name string) *edge {
	at, isKnown := slices.BinarySearchFunc(b.edges, name, compareName)
	if !isKnown {
		return nil
	}

	return b.edges[at]
}

// Forget drops the edges that have stopped, or have been silent for long.
func (b *Board) Forget(now time.Time) {
	b.edges = slices.DeleteFunc(b.edges, func(e *edge) bool {
		return (e.Stopping && e.isSilent(now)) || now.Sub(e.heard) > memory
	})
}

// with returns a view of the board that has further reports. It shares the other edges with b.
func (b *Board) with(reports []lb.EdgeReport, now time.Time) *Board {
	view := &Board{edges: slices.Clone(b.edges)}
	for _, report := range reports {
		view.edges = slices.DeleteFunc(view.edges, func(e *edge) bool { return e.Name == report.Name })
		view.Hear(report, now)
	}

	return view
}

// Loads describes all edges, by name.
func (b *Board) Loads(now time.Time) []lb.EdgeLoad {
	loads := make([]lb.EdgeLoad, len(b.edges))
	for i, e := range b.edges {
		loads[i] = e.load(now)
	}

	return loads
}

func (e *edge) book(viewer booking) {
	if e.awaited[viewer.stream] > 0 {
		viewer.needs.sessions = 1 // the first one has booked the pull
	}

	e.bookings = append(e.bookings, viewer)
	e.booked = e.booked.plus(1, viewer.needs)
	e.awaited[viewer.stream]++
}

// settle drops the bookings up to some time. Those viewers are in the report, or will not come.
func (e *edge) settle(until time.Time) {
	for len(e.bookings) > 0 && !e.bookings[0].made.After(until) {
		viewer := e.bookings[0]
		e.bookings = e.bookings[1:]
		e.booked = e.booked.plus(-1, viewer.needs)

		e.awaited[viewer.stream]--
		if e.awaited[viewer.stream] == 0 {
			delete(e.awaited, viewer.stream)
		}
	}
}

func (e *edge) isSilent(now time.Time) bool { return now.Sub(e.heard) > maxSilence }

// outage returns the state of an edge that takes no viewers whatever its load, or "".
func (e *edge) outage(now time.Time) string {
	switch {
	case e.Stopping:
		return lb.EdgeStopping
	case e.isSilent(now):
		return lb.EdgeSilent
	case e.Drain.IsOn:
		return lb.EdgeDraining
	case e.NotReady != "":
		return lb.EdgeNotReady
	default:
		return ""
	}
}

func (e *edge) used() amount { return amount{float64(e.Sessions), float64(e.Bandwidth)} }

// fullness returns the share of its tightest limit that an amount takes, and that limit's name.
func (e *edge) fullness(a amount) (share float64, tightest string) {
	if e.MaxSessions > 0 {
		share = a.sessions / float64(e.MaxSessions)
		tightest = "sessions"
	}

	if limit := float64(e.MaxBandwidth); limit > 0 && a.bandwidth >= share*limit {
		return a.bandwidth / limit, "bandwidth"
	}

	return share, tightest
}

func (e *edge) holds(a amount) bool {
	share, _ := e.fullness(a)

	return share <= 1
}

// usualRate guesses the bytes a second of one more viewer. The guess alone never makes an idle edge full.
func (e *edge) usualRate() int64 {
	if e.Viewers > 0 && e.Bandwidth > 0 {
		return e.Bandwidth / int64(e.Viewers)
	}

	return min(DefaultRate, cmp.Or(e.MaxBandwidth, DefaultRate))
}

func (e *edge) load(now time.Time) lb.EdgeLoad {
	state := lb.EdgeUp
	if !e.holds(e.used().plus(1, amount{1, float64(e.usualRate())})) {
		state = lb.EdgeFull
	}

	share, tightest := e.fullness(e.used())

	load := lb.EdgeLoad{
		EdgeUsage: e.EdgeUsage, Name: e.Name, Host: e.Host, Region: e.Region, State: cmp.Or(e.outage(now), state),
		Streams: len(e.Pulls), Fullness: math.Round(share*1000) / 1000, Tightest: tightest,
	}
	if load.State == lb.EdgeNotReady {
		load.Problem = e.NotReady
	}

	return load
}

// hashOf must give the same result in all releases, or their peers would disagree.
func hashOf(name string) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(name)) // never fails

	return mix(h.Sum64())
}

// mix is the finalizer of SplitMix64.
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb

	return x ^ x>>31
}

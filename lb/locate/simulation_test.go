package locate_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"srsx/lb"
	"srsx/lb/locate"
)

const (
	step         = 50 * time.Millisecond
	edgeSessions = 12_500    // 10,000 viewers and the headroom of docs/reference/scale.md
	edgeBytes    = 25e9 / 8. // a second
)

// scenario has 100 streams and 10,000 viewers for each edge. Audiences follow Zipf's law, and streams have
// 1, 2 or 3 Mbit/s. Viewers come within two minutes.
type scenario struct {
	peers   int
	crowd   float64 // share of the viewers that come last, to one new stream within 5 s
	guarded bool
}

// world has peers that know only late reports, and edges that refuse no viewer.
type world struct {
	scenario

	random *rand.Rand
	now    time.Time
	due    map[time.Time][]func()
	boards []locate.Board
	edges  []*simulatedEdge
	byName map[string]*simulatedEdge

	unplaced int
}

type simulatedEdge struct {
	name  string
	usage lb.EdgeUsage
	pulls map[string]lb.EdgePull
}

func newWorld(s scenario, edges int) *world {
	w := &world{
		scenario: s, random: rand.New(rand.NewPCG(1, 2)), now: start, due: make(map[time.Time][]func()),
		boards: make([]locate.Board, s.peers), byName: make(map[string]*simulatedEdge),
	}

	for i := range edges {
		e := &simulatedEdge{fmt.Sprint("edge", i), lb.EdgeUsage{MaxSessions: edgeSessions, MaxBandwidth: edgeBytes}, make(map[string]lb.EdgePull)}
		w.edges = append(w.edges, e)
		w.byName[e.name] = e
	}

	return w
}

func (w *world) within(longest time.Duration, do func()) {
	at := w.now.Add(step * time.Duration(1+w.random.IntN(int(longest/step))))
	w.due[at] = append(w.due[at], do)
}

// run lets viewers ask at an even pace. stream returns the number of the next one's stream.
func (w *world) run(duration time.Duration, viewers int, stream func() int) {
	const stepsPerReport = int(locate.ReportInterval / step)

	steps := int(duration / step)
	for i := range steps {
		w.now = w.now.Add(step)
		for _, do := range w.due[w.now] {
			do()
		}
		delete(w.due, w.now)

		for e := i % stepsPerReport; e < len(w.edges); e += stepsPerReport {
			w.report(w.edges[e])
		}

		for range viewers*(i+1)/steps - viewers*i/steps {
			w.join(stream())
		}
	}
}

// report takes up to 300 ms to each peer, and one in twenty is lost.
func (w *world) report(e *simulatedEdge) {
	report := lb.EdgeReport{Name: e.name, Host: e.name, EdgeUsage: e.usage, Made: w.now.UnixMicro()}
	for _, pull := range e.pulls {
		report.Pulls = append(report.Pulls, pull)
	}

	for i := range w.boards {
		if w.random.IntN(20) > 0 {
			w.within(300*time.Millisecond, func() { w.boards[i].Hear(report, w.now) })
		}
	}
}

// join asks any peer. The viewer takes up to a second to its edge.
func (w *world) join(number int) {
	stream := fmt.Sprint("live/s", number)
	viewer := locate.Viewer{Stream: stream, Guarded: w.guarded, Choosers: w.peers}

	sites := w.boards[w.random.IntN(w.peers)].Choose(viewer, w.now)
	if len(sites) == 0 {
		w.unplaced++
		return
	}

	e := w.byName[sites[0].Name]
	w.within(time.Second, func() {
		rate := int64(1+(number+1)%3) * 125_000
		e.pulls[stream] = lb.EdgePull{Stream: stream, Viewers: e.pulls[stream].Viewers + 1, Rate: rate}
		e.usage.Viewers++
		e.usage.Sessions = e.usage.Viewers + len(e.pulls)
		e.usage.Bandwidth += rate
	})
}

// zipf returns a function that draws stream n with a weight of 1/(n+1).
func (w *world) zipf(streams int) func() int {
	sums := make([]float64, streams)
	total := 0.0
	for i := range sums {
		total += 1 / float64(i+1)
		sums[i] = total
	}

	return func() int {
		number, _ := slices.BinarySearch(sums, w.random.Float64()*total)
		return number
	}
}

// judge needs only the end, because no viewer leaves. The least pulls are those of streams that each have
// whole edges to themselves.
func (w *world) judge(t *testing.T) {
	t.Helper()

	var pulls, least int
	var fullest float64
	audiences := make(map[string]int)
	for _, e := range w.edges {
		fullest = max(fullest, float64(e.usage.Sessions)/edgeSessions, float64(e.usage.Bandwidth)/edgeBytes)
		pulls += len(e.pulls)
		for stream, pull := range e.pulls {
			audiences[stream] += pull.Viewers
		}
	}

	for _, viewers := range audiences {
		least += (viewers + edgeSessions - 1) / edgeSessions
	}

	bound := 1.5
	if w.guarded { // the choice must not look at pulls or audiences
		bound = 2
	}

	ratio := float64(pulls) / float64(least)
	t.Logf("%d pulls, %.2f times the least; the fullest edge has %.1f%%; %d viewers have no edge", pulls, ratio, 100*fullest, w.unplaced)
	if ratio > bound || fullest > 1 || w.unplaced > 0 {
		t.Errorf("want at most %v times the least pulls, no edge over its limit, and an edge for each viewer", bound)
	}
}

func simulate(t *testing.T, s scenario, edges int) {
	t.Helper()

	streams := 100 * edges
	viewers := 10_000 * edges
	crowd := int(s.crowd * float64(viewers))

	w := newWorld(s, edges)
	w.run(2*time.Second, 0, nil)
	w.run(2*time.Minute, viewers-crowd, w.zipf(streams))
	w.run(5*time.Second, crowd, func() int { return streams })
	w.run(2*time.Second, 0, nil)
	w.judge(t)
}

func TestSimulationOfTenEdges(t *testing.T) { simulate(t, scenario{peers: 3, crowd: 0.2}, 10) }

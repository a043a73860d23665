package founding

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

var (
	modelSeed = flag.Uint64("model.seed", 0, "run this one interleaving with a trace")
	modelRuns = flag.Int("model.runs", 300, "random interleavings of each case")
)

// world simulates peers, their disks and views, and a network with loss, duplicates and reordering.
type world struct {
	rng      *rand.Rand
	now      time.Time
	peers    []*host
	inFlight []packet
	founded  map[string]bool // clusters for which a log was ever made
	trace    func(format string, args ...any)
}

type host struct {
	self    Peer
	machine *Machine // nil while it is down
	disk    State
	log     string  // cluster of its log; outlives a crash
	view    [5]Peer // by index of the other peer; zero if never seen
	visible []Peer  // reused by observe
}

type packet struct {
	from, to int
	message  Message
}

func newWorld(seed uint64, expects []int, trace func(string, ...any)) *world {
	w := &world{
		rng:     rand.New(rand.NewPCG(seed, seed)),
		now:     time.Unix(0, 0),
		founded: make(map[string]bool),
		trace:   trace,
	}
	for i, expect := range expects {
		id := string(rune('a' + i))
		w.peers = append(w.peers, &host{
			self: Peer{ID: id, Name: id, Expect: expect},
		})
	}
	return w
}

func (w *world) start(i int) {
	h := w.peers[i]
	h.machine = NewMachine(h.self, h.disk)
	for j := range h.view {
		h.view[j].Present = false
	}
}

func (w *world) crash(i int) {
	w.trace("%s crashes", w.peers[i].self.ID)
	w.peers[i].machine = nil
}

// refresh updates i's view of j.
func (w *world) refresh(i, j int) {
	p := w.peers[j].self
	p.Present = w.peers[j].machine != nil
	p.Cluster = w.peers[j].log
	w.peers[i].view[j] = p
}

func (w *world) observe(i int) {
	h := w.peers[i]
	v := View{Member: h.log != "", Peers: h.visible[:0]}
	for j := range w.peers {
		if h.view[j].ID != "" {
			v.Peers = append(v.Peers, h.view[j])
		}
	}
	h.visible = v.Peers
	w.execute(i, h.machine.Observe(w.now, v))
}

func (w *world) deliver(f packet) {
	if h := w.peers[f.to]; h.machine != nil {
		w.trace("%s hears %s of %s%d from %s", h.self.ID, f.message.Kind, f.message.Proposal.Founder, f.message.Proposal.Seq, w.peers[f.from].self.ID)
		w.execute(f.to, h.machine.Receive(w.now, w.peers[f.from].self.ID, f.message))
	}
}

// execute performs a machine's effects. In the fault phase the peer may crash between them.
func (w *world) execute(i int, out Effects) {
	h := w.peers[i]
	if w.mayCrash(i) {
		return
	}
	if out.Save != nil {
		h.disk = *out.Save.clone()
		if w.mayCrash(i) {
			return
		}
	}
	if out.Found != nil {
		w.found(h, *out.Found)
		if w.mayCrash(i) {
			return
		}
	}
	for _, e := range out.Send {
		to := slices.IndexFunc(w.peers, func(h *host) bool { return h.self.ID == e.To })
		if to < 0 {
			continue // lost permanently
		}
		w.inFlight = append(w.inFlight, packet{i, to, e.Message})
		if w.mayCrash(i) {
			return
		}
	}
}

func (w *world) found(h *host, p Proposal) {
	w.trace("%s founds %s%d with %v", h.self.ID, p.Founder, p.Seq, p.Peers)
	h.log = p.Cluster()
	w.founded[h.log] = true
}

func (w *world) mayCrash(i int) bool {
	if w.rng == nil || w.rng.IntN(150) != 0 {
		return false
	}
	w.crash(i)
	return true
}

// disturb performs one random event.
func (w *world) disturb() {
	i := w.rng.IntN(len(w.peers))
	j := w.rng.IntN(len(w.peers))
	h := w.peers[i]
	w.now = w.now.Add(time.Duration(w.rng.IntN(400)) * time.Millisecond)
	switch action := w.rng.IntN(100); {
	case h.machine == nil:
		if action < 40 {
			w.start(i)
		}
	case action < 35:
		w.observe(i)
	case action < 75 && len(w.inFlight) > 0:
		k := w.rng.IntN(len(w.inFlight))
		f := w.inFlight[k]
		if action < 70 { // else it comes once more
			w.inFlight = slices.Delete(w.inFlight, k, k+1)
		}
		w.deliver(f)
	case action < 80 && len(w.inFlight) > 0:
		k := w.rng.IntN(len(w.inFlight))
		w.inFlight = slices.Delete(w.inFlight, k, k+1)
	case action < 92 && i != j:
		w.refresh(i, j)
	case action < 96 && i != j && h.view[j].ID != "":
		h.view[j].Present = false
	case action < 97:
		w.crash(i)
	case action < 98 && h.log != "" && w.peers[j].machine != nil && w.peers[j].log == "":
		w.peers[j].log = h.log // let in
	}
}

// settle runs without faults and reports whether a cluster was founded.
func (w *world) settle() bool {
	w.rng = nil
	for i := range w.peers {
		if w.peers[i].machine == nil {
			w.start(i)
		}
	}
	for round := 0; round < 200 && (len(w.founded) == 0 || round < 40); round++ {
		w.now = w.now.Add(500 * time.Millisecond)
		for i := range w.peers {
			for j := range w.peers {
				if i != j {
					w.refresh(i, j)
				}
			}
			w.observe(i)
		}
		for len(w.inFlight) > 0 {
			f := w.inFlight[0]
			w.inFlight = w.inFlight[1:]
			w.deliver(f)
		}
	}
	return len(w.founded) > 0
}

func TestAtMostOneClusterIsFoundedAndOneInTheEnd(t *testing.T) { interleaveEachCase(t, *modelRuns) }

func interleaveEachCase(t *testing.T, runs int) {
	t.Helper()
	for _, expects := range [][]int{
		{1},
		{2, 2},
		{2, 2, 2},
		{3, 3, 3},
		{3, 3, 3, 3},
		{3, 3, 3, 3, 3},
		{5, 5, 5, 5, 5},
		{3, 3, 3, 0, 0},
	} {
		t.Run(fmt.Sprint(expects), func(t *testing.T) {
			if *modelSeed != 0 {
				interleave(t, *modelSeed, expects, t.Logf)
				return
			}
			base := rand.Uint64()
			early := 0
			for run := range uint64(runs) {
				if interleave(t, base+run, expects, func(string, ...any) {}) {
					early++
				}
				if t.Failed() {
					t.Fatalf("again: go test -tags full,long -run '%s' -model.seed %d", t.Name(), base+run)
				}
			}
			t.Logf("seeds from %d; founded during faults in %d of %d runs", base, early, runs)
		})
	}
}

// interleave runs one seed and reports whether a cluster was founded in the fault phase.
func interleave(t *testing.T, seed uint64, expects []int, trace func(string, ...any)) bool {
	t.Helper()
	w := newWorld(seed, expects, trace)
	for range 100 + w.rng.IntN(900) {
		w.disturb()
	}
	early := len(w.founded) > 0
	trace("--- faults end")
	if !w.settle() {
		t.Errorf("seed %d: no peer founded a cluster: %s", seed, w.waiting())
	}
	if len(w.founded) > 1 {
		t.Errorf("seed %d: %d clusters were founded", seed, len(w.founded))
	}
	return early
}

func (w *world) waiting() string {
	var all []string
	for _, h := range w.peers {
		reason, _ := h.machine.waiting()
		all = append(all, h.self.ID+": "+reason)
	}
	return strings.Join(all, "\n")
}

func TestExpectMismatchIsReported(t *testing.T) {
	w := newWorld(1, []int{3, 3, 2}, t.Logf)
	if w.settle() {
		t.Error("a cluster was founded; want all to refuse")
	}
	for _, h := range w.peers {
		if reason, misconfigured := h.machine.waiting(); !misconfigured || !strings.Contains(reason, "-bootstrap-expect") {
			t.Errorf("%s waits for %q, misconfigured %t; want a mention of -bootstrap-expect", h.self.ID, reason, misconfigured)
		}
	}
}

// If the founder is lost after all have promised, the others must wait. That must be rare.
func TestPermanentLossNeverFoundsTwoClusters(t *testing.T) {
	base := rand.Uint64()
	if *modelSeed != 0 {
		base = *modelSeed
	}
	again := 0
	runs := 0
	const enough = 1500 // runs to judge what is rare
	for run := range uint64(max(*modelRuns, enough)) {
		seed := base + run
		w := newWorld(seed, []int{3, 3, 3, 3, 3}, func(string, ...any) {})
		for range 100 + w.rng.IntN(400) {
			w.disturb()
		}
		dead := w.rng.IntN(3)
		w.peers[dead].machine = nil
		alive := slices.Delete(slices.Clone(w.peers), dead, dead+1)
		rest := &world{now: w.now, peers: alive, founded: w.founded, trace: w.trace}
		before := len(w.founded)
		for _, h := range alive {
			clear(h.view[:])
		}
		rest.settle()
		if before == 0 {
			runs++
			again += len(w.founded)
		}
		if len(w.founded) > 1 {
			t.Fatalf("seed %d: %d clusters were founded", seed, len(w.founded))
		}
	}
	t.Logf("seeds from %d; a cluster after the loss in %d of %d runs", base, again, runs)
	if again < runs*9/10 {
		t.Errorf("a cluster after the loss in only %d of %d runs; want nearly all", again, runs)
	}
}

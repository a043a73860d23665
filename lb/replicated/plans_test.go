package replicated_test

import (
	"math/rand/v2"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/test/kit/lbtest"
)

// busyOrigin has twelve streams with changing bit rates on the origin a, published at two peers. The
// origins b and c are empty, and c is of another kind.
type busyOrigin struct {
	peers  []*peer
	leases [2][]lb.Lease
	hasFLV atomic.Bool // each stream has such a player
}

func newBusyOrigin(t *testing.T) *busyOrigin {
	t.Helper()
	f := &busyOrigin{peers: peers(t, 2)}
	register := func(id string) {
		if err := f.peers[0].Register(t.Context(), lb.Registration{Origin: fakeOrigin(id)}); err != nil {
			t.Fatal(err)
		}
	}

	register("a")
	for i := range 12 {
		l, err := f.peers[i%2].Acquire(t.Context(), lb.Want{Stream: lb.Stream{VHost: "v", App: "live", Name: strconv.Itoa(i)}, Publish: true, Movable: true})
		if err != nil {
			t.Fatal(err)
		}
		f.leases[i%2] = append(f.leases[i%2], l)
	}
	register("b")
	register("c")

	for i, p := range f.peers {
		random := rand.New(rand.NewPCG(1, uint64(i)))
		p.measure(t, lb.Meters{
			Kind: func(o lb.Origin) lb.Kind { return lb.Kind{Product: strconv.FormatBool(o.ID == "c")} },
			Usage: func() (usage []lb.StreamUsage) {
				hasFLV := f.hasFLV.Load()
				for _, l := range f.leases[i] {
					usage = append(usage, lb.StreamUsage{
						Stream: l.Placement.Stream, Published: true, Received: 500_000 + random.Int64N(50_000), NeedsKind: hasFLV, BoundToKind: hasFLV,
					})
				}
				return usage
			},
		})
	}
	time.Sleep(4100 * time.Millisecond) // just after a report
	return f
}

// drain empties the origin a.
func (f *busyOrigin) drain(t *testing.T) {
	t.Helper()
	if err := f.peers[1].Evacuate(t.Context(), "a", time.Time{}); err != nil {
		t.Fatal(err)
	}

	for range 10 {
		time.Sleep(time.Second)
		for i, p := range f.peers {
			for _, l := range f.leases[i] {
				lbtest.Feed(p, l)
			}
		}
	}
}

func TestDrainKeepsToItsPlan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newBusyOrigin(t)
		shifts, err := f.peers[1].PlanDrain(t.Context(), "a", 100)
		if err != nil || len(shifts) != 12 {
			t.Fatalf("plan = %v, %v; want twelve streams", shifts, err)
		}

		time.Sleep(10 * time.Second)
		f.drain(t)
		for _, shift := range shifts {
			if got := lbtest.OriginsOf(f.peers[0], shift.Stream); got != string(shift.To) {
				t.Errorf("%s went to %s; planned was %s", shift.Stream, got, shift.To)
			}
		}
	})
}

func TestDrainKeepsPlayersThatHaveJustCome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newBusyOrigin(t)
		f.hasFLV.Store(true)
		f.drain(t)

		if b, _ := f.peers[0].Origin("b"); b.Streams != 12 {
			t.Errorf("%d streams went to the origin of the same kind; want 12", b.Streams)
		}
	})
}

func TestCopiesAndFailoversPreferTheKindThatPlayersNeed(t *testing.T) {
	for name, act := range map[string]func(*testing.T, *peer, lb.Lease){
		"copy": func(_ *testing.T, p *peer, _ lb.Lease) { p.SetPolicy(twoCopies()) },
		"failover": func(t *testing.T, p *peer, l lb.Lease) {
			t.Helper()
			if _, err := p.Acquire(t.Context(), lb.Want{Stream: l.Placement.Stream, Publish: true, Movable: true}); err != nil {
				t.Fatal(err)
			}
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newBusyOrigin(t)
			f.hasFLV.Store(true)
			time.Sleep(5 * time.Second)
			if name == "failover" {
				_, err := f.peers[0].Propose(t.Context(), fsm.SetUp{ID: "a", Incarnation: f.leases[0][0].Origin.Incarnation})
				must(t, err)
			}

			for i, p := range f.peers {
				for _, l := range f.leases[i] {
					act(t, p, l)
				}
			}
			time.Sleep(5 * time.Second)

			b, _ := f.peers[0].Origin("b")
			if c, _ := f.peers[0].Origin("c"); b.Streams == 0 || c.Streams > 0 {
				t.Errorf("%s: %d streams at the same kind, and %d at the other; want none there", name, b.Streams, c.Streams)
			}
		})
	}
}

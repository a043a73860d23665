package replicated

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"srsx/fsm"
	"srsx/lb"
)

func TestFreedCapacityWakesWaiters(t *testing.T) {
	s := lb.Stream{VHost: "v", App: "live", Name: "s"}
	for name, free := range map[string]fsm.Command{
		"another cap": fsm.PutOrigin{Origin: lb.Origin{ID: "x", Weight: lb.DefaultWeight, MaxStreams: 2}},
		"forgotten":   fsm.Forget{Stream: s},
		"moved":       fsm.Move{Stream: s, To: "y"},
		"restarted":   fsm.PutOrigin{Origin: lb.Origin{ID: "x", Weight: lb.DefaultWeight, Incarnation: lb.Incarnation{Server: "next"}}},
	} {
		t.Run(name, func(t *testing.T) {
			p := newReplicaFixture(t)
			wakes := func(of ...fsm.Command) bool {
				changed := p.changed()
				for _, result := range p.apply(of...) {
					if result.Err != nil {
						t.Fatal(result.Err)
					}
				}
				select {
				case <-changed:
					return true
				default:
					return false
				}
			}
			if wakes(placeOn(s, "x")) {
				t.Error("a new placement woke the waiters")
			}
			if !wakes(free) {
				t.Error("waiters were not woken")
			}
		})
	}
}

// Each entry here leaves both streams on the same origin, with consecutive generations.
func TestReadersSeeWholeEntries(t *testing.T) {
	p := newReplicaFixture(t)
	a := lb.Stream{Name: "a"}
	b := lb.Stream{Name: "b"}
	p.apply(placeOn(a, "x"), placeOn(b, "x"))
	var done atomic.Bool
	var readers sync.WaitGroup
	for range 4 {
		readers.Go(func() {
			for more := true; more && !t.Failed(); more = !done.Load() {
				all := slices.Collect(p.Placements())
				if len(all) != 2 || all[0].Origin != all[1].Origin || all[0].Generation+1 != all[1].Generation {
					t.Errorf("Placements = %+v", all)
				}
				if found, o, ok := p.Lookup(a); !ok || found.Origin != o.ID {
					t.Errorf("Lookup = %+v on %q, %t", found, o.ID, ok)
				}
			}
		})
	}
	for range 2000 {
		p.apply(fsm.RemoveOrigin{ID: "x"}, putOrigin("y"), placeOn(a, "y"), placeOn(b, "y"))
		p.apply(fsm.RemoveOrigin{ID: "y"}, putOrigin("x"), placeOn(a, "x"), placeOn(b, "x"))
	}
	done.Store(true)
	readers.Wait()
}

func TestLookupIsExactAndDoesNotAllocate(t *testing.T) {
	p := newReplicaFixture(t)
	placed := lb.Stream{VHost: "v", App: "a", Name: "s1"}
	p.apply(placeOn(placed, "x"))
	for _, text := range []string{"v/a/s1", "v/a/s11", "v/a/1", "v/b/s1", "w/a/s1", "a/v/s1"} {
		s, _ := lb.ParseStream(text)
		var found bool
		if allocs := testing.AllocsPerRun(1000, func() { _, _, found = p.Lookup(s) }); allocs != 0 || found != (s == placed) {
			t.Errorf("Lookup(%s) = %t with %v allocations; want %t with none", s, found, allocs, s == placed)
		}
	}
}

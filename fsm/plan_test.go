package fsm

import (
	"maps"
	"testing"
)

func TestPlanDrainPredictsPlacements(t *testing.T) {
	s := stateWith(origin("a"), originWith("b", func(o *Origin) { o.Weight = 300 }), originWith("c", func(o *Origin) { o.MaxStreams = 3 }))
	load(s, "a", 20)
	load(s, "c", 1)
	before := s.Hash()
	shifts := Policy{}.PlanDrain(s, "a", 100, Query{}, nil)
	if s.Hash() != before {
		t.Error("a plan changed the state")
	}
	if len(shifts) != 20 {
		t.Fatalf("%d streams in the plan; want 20", len(shifts))
	}
	s.Apply(s.Index()+1, epoch, Drain{ID: "a"})
	counts := make(map[OriginID]int)
	for _, shift := range shifts {
		s.Apply(s.Index()+1, epoch, Forget{Stream: shift.Stream})
		chosen, err := Policy{}.Choose(s, Query{Stream: shift.Stream})
		if err != nil || chosen.Origin != shift.To {
			t.Errorf("%s went to %s, %v; planned was %s", shift.Stream, chosen.Origin, err, shift.To)
		}
		s.Apply(s.Index()+1, epoch, Place{Stream: shift.Stream, Origin: chosen.Origin, Incarnation: chosen.Incarnation, Holder: peerA})
		counts[shift.To]++
	}
	if want := map[OriginID]int{"b": 18, "c": 2}; !maps.Equal(counts, want) {
		t.Errorf("planned %v; want %v", counts, want)
	}
}

func TestPlanDrainReportsUnplaceableStreams(t *testing.T) {
	s := stateWith(origin("a"), originWith("b", func(o *Origin) { o.MaxStreams = 1 }))
	load(s, "a", 3)
	shifts := Policy{}.PlanDrain(s, "a", 2, Query{}, nil)
	if len(shifts) != 2 || shifts[0] != (Shift{Stream: named("a0"), To: "b"}) {
		t.Fatalf("plan = %+v; want the oldest two streams, the first on b", shifts)
	}
	if want := "no origin available: a: draining; b: full: 1 streams"; shifts[1].To != "" || shifts[1].Reason != want {
		t.Errorf("second = %+v; want no origin, for %q", shifts[1], want)
	}
}

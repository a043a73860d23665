package fsm

import (
	"reflect"
	"testing"
	"time"
)

// importFrom applies s.Missing(other) and returns the number of commands.
func importFrom(s, other *State) int {
	commands, _ := s.ImportCommands(other)
	applyEach(s, commands...)
	return len(commands)
}

func TestMissingImportsOriginsAndHeldStreams(t *testing.T) {
	other := twoOrigins()
	other.Apply(2, epoch, PutOrigin{Origin: origin("down")})
	applyEach(other,
		placeOn("a", "held"), placeOn("b", "left"), Release{named("left"), 5, peerA},
		Weigh{ID: "a", Weight: 7}, Drain{ID: "b"}, SetUp{ID: "down", Incarnation: incarnation("1")},
	)
	s := NewState()
	if importFrom(s, other) == 0 {
		t.Fatal("nothing was missing")
	}
	for _, want := range other.Origins() {
		got, _ := s.Origin(want.ID)
		got.UpSince = want.UpSince
		if !reflect.DeepEqual(got, want) {
			t.Errorf("origin = %+v; want %+v", got, want)
		}
	}
	if p, ok := s.Placement(named("held")); !ok || p.Origin != "a" || !p.Orphaned {
		t.Errorf("held stream = %+v, %v; want it on a as an orphan", p, ok)
	}
	if _, ok := s.Placement(named("left")); ok {
		t.Error("an idle stream was imported")
	}
	if n := importFrom(s, other) + importFrom(other, s); n > 0 {
		t.Errorf("%d commands more; want none once both know the same", n)
	}
}

func TestMissingRenewsImportedOrphans(t *testing.T) {
	other := twoOrigins()
	s := twoOrigins()
	applyEach(other, placeOn("a", "s"))
	importFrom(s, other)
	s.Apply(s.Index()+1, s.Now().Add(OrphanAfter/2+time.Second))
	if importFrom(s, other) == 0 {
		t.Error("nothing was missing after half of the time; want it renewed")
	}
	if p, _ := s.Placement(named("s")); s.Now().Sub(p.IdleSince) > time.Minute {
		t.Errorf("idle since %s at %s; want now", p.IdleSince, s.Now())
	}
}

func TestMissingLeavesStreamsWhereTheyAre(t *testing.T) {
	other := twoOrigins()
	s := twoOrigins()
	applyEach(other, placeOn("a", "s"))
	applyEach(s, placeOn("b", "s"))
	if commands, conflicts := s.ImportCommands(other); len(commands) != 0 || conflicts != 1 {
		t.Errorf("Missing = %v, %d conflicts; want no command and one conflict", commands, conflicts)
	}
}

func TestMissingFollowsAMove(t *testing.T) {
	other := twoOrigins()
	s := twoOrigins()
	applyEach(other, placeOn("a", "s"))
	importFrom(s, other)
	applyEach(other, Move{Stream: named("s"), To: "b", Incarnation: incarnation("1")}, placeOn("b", "s"))
	importFrom(s, other)
	if p, _ := s.Placement(named("s")); p.Origin != "b" || !p.Orphaned {
		t.Errorf("placement = %+v; want it on b as an orphan", p)
	}
}

func TestMissingPrefersNewerIncarnation(t *testing.T) {
	other := twoOrigins()
	s := twoOrigins()
	applyEach(other, PutOrigin{Origin: originWith("a", func(o *Origin) { o.Incarnation = incarnation("2") })})
	if importFrom(other, s) != 0 || importFrom(s, other) != 1 {
		t.Error("the earlier run was carried over, or the later one was not")
	}
	if o, _ := s.Origin("a"); o.Incarnation != incarnation("2") {
		t.Errorf("incarnation = %v; want the later one", o.Incarnation)
	}
}

func TestSkipToRaisesGenerations(t *testing.T) {
	s := twoOrigins()
	s.SkipTo(1000)
	s.SkipTo(10)
	if p := applyEach(s, placeOn("a", "s")).Placement; p.Generation != 1001 {
		t.Errorf("generation = %d; want 1001", p.Generation)
	}
}

func TestMissingImportsStreamsOfDrainingOrigin(t *testing.T) {
	other := twoOrigins()
	s := NewState()
	applyEach(other, placeOn("a", "s"), Drain{ID: "a"})
	importFrom(s, other)
	if p, _ := s.Placement(named("s")); p.Origin != "a" {
		t.Errorf("placement = %+v; want it on a", p)
	}
	if o, _ := s.Origin("a"); o.State != Draining {
		t.Errorf("origin is %s; want draining", o.State)
	}
}

func TestRegainRestoresLostState(t *testing.T) {
	before := twoOrigins()
	applyEach(before, Found{ID: "first"}, placeOn("a", "s"), Weigh{ID: "a", Weight: 7}, Drain{ID: "a", Until: epoch.Add(time.Hour)})
	old := twoOrigins() // an earlier state
	applyEach(old, Found{ID: "first"}, Weigh{ID: "a", Weight: 3}, Drain{ID: "b"})
	from := old.Origins()
	applyEach(old, heldByB(placeOn("a", "new")))
	blank := NewState()
	renamed := NewState() // and an origin has registered again
	applyEach(renamed, Found{ID: "second"}, PutOrigin{Origin: origin("a")}, heldByB(placeOn("a", "new")))
	for _, test := range []struct {
		now  *State
		from []Origin
		name string
	}{{old, from, "first"}, {blank, nil, "first"}, {renamed, nil, "second"}} {
		now := test.now
		applyEach(now, now.RecoveryCommands(before, test.from)...)
		for _, want := range before.Origins() {
			got, _ := now.Origin(want.ID)
			got.UpSince = want.UpSince
			if !reflect.DeepEqual(got, want) {
				t.Errorf("origin = %+v; want %+v", got, want)
			}
		}
		if p, _ := now.Placement(named("s")); p.Origin != "a" {
			t.Errorf("placement = %+v; want it on a", p)
		}
		if c, _ := now.Cluster(); c.ID != test.name {
			t.Errorf("cluster = %q; want %s", c.ID, test.name)
		}
		if again := now.RecoveryCommands(before, test.from); len(again) > 1 { // Found is always included
			t.Errorf("%v is missing still", again)
		}
	}
}

// The log resumed while the origin was draining, so Ready must precede Place.
func TestRegainUndrainsBeforePlacing(t *testing.T) {
	before := twoOrigins()
	s := twoOrigins()
	applyEach(s, Drain{ID: "a"})
	applyEach(before, Drain{ID: "a"}, Ready{ID: "a"}, placeOn("a", "s"))
	applyEach(s, s.RecoveryCommands(before, s.Origins())...)
	if p, _ := s.Placement(named("s")); p.Origin != "a" {
		t.Errorf("placement = %+v; want it on a", p)
	}
}

func TestRegainKeepsNewerSettings(t *testing.T) {
	before := twoOrigins()
	s := twoOrigins()
	applyEach(before, Weigh{ID: "a", Weight: 7}, Drain{ID: "a"})
	from := s.Origins()
	applyEach(s, Weigh{ID: "a", Weight: 9}, Drain{ID: "b"})
	applyEach(s, s.RecoveryCommands(before, from)...)
	a, _ := s.Origin("a")
	b, _ := s.Origin("b")
	if a.Weight != 9 || a.State != Draining || b.State != Draining {
		t.Errorf("a weighs %d, %s, b is %s; want 9, and both draining", a.Weight, a.State, b.State)
	}
}

func TestAcceptsAgreesWithPlace(t *testing.T) {
	s := twoOrigins()
	applyEach(s, PutOrigin{Origin: originWith("full", func(o *Origin) { o.MaxStreams = 1 })}, placeOn("full", "s"), Drain{ID: "b"})
	for id, want := range map[OriginID]bool{"a": true, "b": false, "full": false, "unknown": false} {
		if got := s.Accepts(id, incarnation("1")); got != want {
			t.Errorf("Accepts(%s) = %v; want %v", id, got, want)
		}
	}
}

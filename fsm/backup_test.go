package fsm

import (
	"bytes"
	"testing"
)

func TestBackupIsMergedWithRunningState(t *testing.T) {
	saved := twoOrigins()
	publishes := placeOn("a", "s")
	publishes.Publish = true
	applyEach(saved, Found{ID: "saved"}, publishes, placeOn("b", "gone with its run"), Weigh{"a", 7}, Drain{ID: "a"},
		PutOrigin{Origin: origin("removed since")})
	s, err := Restore(bytes.NewReader(snapshotOf(t, saved)))
	if err != nil {
		t.Fatal(err)
	}
	now := twoOrigins()
	applyEach(now, Found{ID: "now"}, PutOrigin{Origin: origin("new")}, PutOrigin{Origin: originWith("b", func(o *Origin) { o.Incarnation = incarnation("2") })})
	for range 100 {
		applyEach(now, placeOn("a", "later"), Forget{named("later")})
	}

	s.MergeLive(now)
	if c, _ := s.Cluster(); c.ID != "now" {
		t.Errorf("cluster = %s; want the one that runs", c.ID)
	}
	want := map[OriginID]Origin{
		"a": originWith("a", func(o *Origin) { o.Weight = 7 }), "b": originWith("b", func(o *Origin) { o.Incarnation = incarnation("2") }),
		"new": origin("new"), "removed since": origin("removed since"),
	}
	for _, o := range s.Origins() {
		if w := want[o.ID]; o.Weight != w.Weight || o.Incarnation != w.Incarnation || o.State != Up {
			t.Errorf("origin %s = %+v; want %+v", o.ID, o, w)
		}
		delete(want, o.ID)
	}
	if len(want) > 0 {
		t.Errorf("%v are missing", want)
	}
	if p, _ := s.Placement(named("s")); !p.Orphaned || p.Publishing || len(p.Holders) > 0 || !p.IdleSince.Equal(now.Now()) || s.Len() != 1 {
		t.Errorf("placement = %+v of %d; want an orphan, and no other", p, s.Len())
	}
	if made := applyEach(s, placeOn("a", "next")).Placement; made.Generation <= now.Sequence() {
		t.Errorf("generation = %d; want more than %d", made.Generation, now.Sequence())
	}
	restored, err := Restore(bytes.NewReader(snapshotOf(t, s)))
	if err != nil {
		t.Fatal(err)
	}
	requireEqual(t, restored, s)
}

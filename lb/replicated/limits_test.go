package replicated

import (
	"errors"
	"testing"
	"time"

	"srsx/fsm"
	"srsx/lb"
)

// deciderFixture is a decider with a state.
type deciderFixture struct {
	*decider

	state *fsm.State
}

// newDeciderFixture registers origins a and b.
func newDeciderFixture(t *testing.T, limits lb.Limits) *deciderFixture {
	t.Helper()
	d := &deciderFixture{newDecider(func() *fsm.Policy { return &fsm.Policy{} }, func() *lb.Limits { return &limits }), fsm.NewState()}
	for _, id := range []lb.OriginID{"a", "b"} {
		if err := d.admitOrigin(d.state, id); err != nil {
			t.Fatal(err)
		}
		d.apply(putOrigin(id))
	}
	return d
}

func putOrigin(id lb.OriginID) fsm.PutOrigin {
	return fsm.PutOrigin{Origin: lb.Origin{ID: id, Weight: 100, Endpoints: lb.Endpoints{RTMP: []string{"127.0.0.1:1"}}}}
}

func (d *deciderFixture) apply(c fsm.Command) {
	for _, change := range d.state.Apply(d.state.Index()+1, time.Now(), c)[0].Changes {
		d.observe(d.state, change)
	}
	d.finish(c)
}

// place assigns an origin without applying the command.
func (d *deciderFixture) place(vhost, name string) (fsm.Place, error) {
	stream := lb.Stream{VHost: vhost, App: "live", Name: name}
	return d.choose(d.state, lb.Want{Stream: stream, Protocol: lb.RTMP}, fsm.Holder{Peer: "p", Epoch: 1})
}

func TestPlacementsAreLimited(t *testing.T) {
	for name, c := range map[string]struct {
		limits lb.Limits
		after  func(d *deciderFixture, first fsm.Place) // one stream was placed in vhost v
		vhost  string
		full   bool
	}{
		"no limit":           {vhost: "v"},
		"in all":             {limits: lb.Limits{Placements: 1}, vhost: "other", full: true},
		"in the vhost":       {limits: lb.Limits{PlacementsPerVHost: 1}, vhost: "v", full: true},
		"in another vhost":   {limits: lb.Limits{PlacementsPerVHost: 1}, vhost: "other"},
		"room again":         {limits: lb.Limits{Placements: 1}, vhost: "v", after: func(d *deciderFixture, p fsm.Place) { d.apply(fsm.Forget{Stream: p.Stream}) }},
		"another pending":    {limits: lb.Limits{Placements: 2}, vhost: "v", full: true, after: func(d *deciderFixture, _ fsm.Place) { _, _ = d.place("other", "x") }},
		"another in its own": {limits: lb.Limits{PlacementsPerVHost: 2}, vhost: "v", after: func(d *deciderFixture, _ fsm.Place) { _, _ = d.place("other", "x") }},
		"another that failed": {limits: lb.Limits{Placements: 2}, vhost: "v", after: func(d *deciderFixture, _ fsm.Place) {
			p, _ := d.place("v", "x")
			d.finish(p)
		}},
		"a new leader": {limits: lb.Limits{Placements: 2}, vhost: "v", after: func(d *deciderFixture, _ fsm.Place) {
			_, _ = d.place("v", "x")
			d.resetPending()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDeciderFixture(t, c.limits)
			first, err := d.place("v", "first")
			if err != nil {
				t.Fatal(err)
			}
			d.apply(first)
			if c.after != nil {
				c.after(d, first)
			}
			if _, err := d.place(c.vhost, "second"); errors.Is(err, fsm.ErrFull) != c.full || (err != nil && !c.full) {
				t.Errorf("Place = %v; want full: %v", err, c.full)
			}
		})
	}
}

// A stream counts once, also with concurrent requests or when it changes origins.
func TestPlacedStreamIsExemptFromLimits(t *testing.T) {
	d := newDeciderFixture(t, lb.Limits{Placements: 1, PlacementsPerVHost: 1})
	first, err := d.place("v", "s")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := d.place("v", "s"); err != nil {
		t.Errorf("Place of a stream that is about to be placed = %v", err)
	}
	d.apply(first)
	if _, err := d.place("v", "s"); err != nil {
		t.Errorf("Place of a stream that is placed = %v", err)
	}
	d.apply(fsm.SetUp{ID: first.Origin})
	if again, err := d.place("v", "s"); err != nil || again.Origin == first.Origin {
		t.Errorf("Place of a stream whose origin died = %s, %v; want the other", again.Origin, err)
	}
}

func TestOriginsAreLimited(t *testing.T) {
	d := newDeciderFixture(t, lb.Limits{Origins: 3})
	admit := func(what string, id lb.OriginID, want error) {
		t.Helper()
		if err := d.admitOrigin(d.state, id); !errors.Is(err, want) {
			t.Errorf("admitOrigin of %s = %v; want %v", what, err, want)
		}
	}
	admit("a third origin", "c", nil)
	admit("a fourth while the third is pending", "d", fsm.ErrFull)
	admit("the third again", "c", nil)
	d.apply(putOrigin("c"))
	admit("a fourth", "d", fsm.ErrFull)
	admit("a known origin", "a", nil)
	changed := putOrigin("a").Origin
	changed.Weight = 7
	if sameRegistration(putOrigin("a").Origin, changed) {
		t.Error("a new weight does not count as a change")
	}
	d.apply(fsm.RemoveOrigin{ID: "c"})
	admit("a fourth after a removal", "d", nil)
}

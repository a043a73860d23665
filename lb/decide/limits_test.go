package decide_test

import (
	"errors"
	"testing"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/decide"
	"srsx/lb/liveness"
)

// deciderFixture is a decider with a state.
type desk struct {
	*decide.Decider

	state *fsm.State
}

type nobody struct{}

func (nobody) ProposeUp(lb.OriginID, lb.Incarnation, string)   {}
func (nobody) ProposeDown(lb.OriginID, lb.Incarnation, string) {}

// newDeciderFixture registers origins a and b.
func open(t *testing.T, limits decide.Limits) *desk {
	t.Helper()
	d := &desk{decide.New(fsm.Policy{}, limits, nobody{}, liveness.Config{}), fsm.NewState()}
	for _, id := range []lb.OriginID{"a", "b"} {
		put, _, err := d.News(d.state, registration(id))
		if err != nil {
			t.Fatal(err)
		}
		d.apply(put)
	}
	return d
}

func registration(id lb.OriginID) lb.Registration {
	return lb.Registration{Origin: lb.Origin{ID: id, Weight: 100, Endpoints: lb.Endpoints{RTMP: []string{"127.0.0.1:1"}}}}
}

func (d *desk) apply(c fsm.Command) {
	d.Follow(d.state, d.state.Apply(d.state.Index()+1, time.Now(), c)...)
	d.Settled(c)
}

// choose assigns an origin without applying the command.
func (d *desk) place(vhost, name string) (fsm.Place, error) {
	stream := lb.Stream{VHost: vhost, App: "live", Name: name}
	return d.Place(d.state, lb.Want{Stream: stream, Protocol: lb.RTMP}, fsm.Holder{Peer: "p", Epoch: 1})
}

func TestPlacementsAreLimited(t *testing.T) {
	for name, c := range map[string]struct {
		limits decide.Limits
		after  func(d *desk, first fsm.Place) // one stream was placed in vhost v
		vhost  string
		full   bool
	}{
		"no limit":           {vhost: "v"},
		"in all":             {limits: decide.Limits{Placements: 1}, vhost: "other", full: true},
		"in the vhost":       {limits: decide.Limits{PlacementsPerVHost: 1}, vhost: "v", full: true},
		"in another vhost":   {limits: decide.Limits{PlacementsPerVHost: 1}, vhost: "other"},
		"room again":         {limits: decide.Limits{Placements: 1}, vhost: "v", after: func(d *desk, p fsm.Place) { d.apply(fsm.Forget{Stream: p.Stream}) }},
		"another pending":    {limits: decide.Limits{Placements: 2}, vhost: "v", full: true, after: func(d *desk, _ fsm.Place) { _, _ = d.place("other", "x") }},
		"another in its own": {limits: decide.Limits{PlacementsPerVHost: 2}, vhost: "v", after: func(d *desk, _ fsm.Place) { _, _ = d.place("other", "x") }},
		"another that failed": {limits: decide.Limits{Placements: 2}, vhost: "v", after: func(d *desk, _ fsm.Place) {
			p, _ := d.place("v", "x")
			d.Settled(p)
		}},
		"a new leader": {limits: decide.Limits{Placements: 2}, vhost: "v", after: func(d *desk, _ fsm.Place) {
			_, _ = d.place("v", "x")
			d.Reset(d.state)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			d := open(t, c.limits)
			first, err := d.place("v", "first")
			if err != nil {
				t.Fatal(err)
			}
			d.apply(first)
			if c.after != nil {
				c.after(d, first)
			}
			if _, err := d.place(c.vhost, "second"); errors.Is(err, fsm.ErrFull) != c.full || err != nil && !c.full {
				t.Errorf("Place = %v; want full: %v", err, c.full)
			}
		})
	}
}

// A stream counts once, also with concurrent requests or when it changes origins.
func TestPlacedStreamIsExemptFromLimits(t *testing.T) {
	d := open(t, decide.Limits{Placements: 1, PlacementsPerVHost: 1})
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
	d := open(t, decide.Limits{Origins: 3})
	put, news, err := d.News(d.state, registration("c"))
	if err != nil || !news {
		t.Fatalf("News of a third origin = %v, %v", news, err)
	}
	if _, _, err := d.News(d.state, registration("d")); !errors.Is(err, fsm.ErrFull) {
		t.Errorf("News of a fourth while the third is pending = %v; want ErrFull", err)
	}
	if _, _, err := d.News(d.state, registration("c")); err != nil {
		t.Errorf("News of the third once more = %v", err)
	}
	d.apply(put)
	if _, _, err := d.News(d.state, registration("d")); !errors.Is(err, fsm.ErrFull) {
		t.Errorf("News of a fourth = %v; want ErrFull", err)
	}
	changed := registration("a")
	changed.Origin.Weight = 7
	if _, news, err := d.News(d.state, changed); err != nil || !news {
		t.Errorf("News of a known one = %v, %v; want it taken", news, err)
	}
	d.apply(fsm.RemoveOrigin{ID: "c"})
	if _, _, err := d.News(d.state, registration("d")); err != nil {
		t.Errorf("News after one was removed = %v", err)
	}
}

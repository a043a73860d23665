package local_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/local"
)

func TestDrainTakesItsTimeWhileTheLogIsAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		origin := lb.Origin{ID: "o", Weight: lb.DefaultWeight, Static: true, Endpoints: lb.Endpoints{RTMP: []string{"o:1"}}}
		state := fsm.NewState()
		state.Apply(1, time.Now().Add(time.Hour), fsm.PutOrigin{Origin: origin})

		b := local.New(local.Config{Peer: "peer", Previous: state, Probe: func(context.Context, lb.Origin) error { return nil }})
		defer func() { _ = b.Close() }()

		deadline := time.Now().Add(time.Minute)
		err := b.Drain(t.Context(), "o", deadline)
		if err != nil {
			t.Fatal(err)
		}

		time.Sleep(55 * time.Second)
		if o, _ := b.Origin("o"); o.DrainUntil.Sub(deadline).Abs() > 5*time.Second {
			t.Errorf("the drain lasts until %v; want %v", o.DrainUntil, deadline)
		}

		time.Sleep(10 * time.Second)
		if o, _ := b.Origin("o"); o.HasDeadline() {
			t.Error("the drain has outlived its deadline")
		}
	})
}

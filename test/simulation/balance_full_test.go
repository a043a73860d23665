//go:build full

package simulation

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"srsx/fsm"
	"srsx/test/kit/waittest"
)

// The leader changes on the way.
func TestAutomaticRebalanceSettles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := unevenFleet(t, *first+1)
		time.Sleep(35 * time.Second)
		if a.moves() > 0 {
			t.Fatalf("%d moves without the setting", a.moves())
		}
		a.setPolicy(fsm.Policy{RebalanceInterval: 10 * time.Second})
		waittest.Within(t, time.Minute, "streams move", func() bool { return a.moves() > 0 })
		time.Sleep(10 * time.Second)
		if moves := a.moves(); moves > 65 {
			t.Errorf("%d moves in the first 12 s; want five a second", moves)
		}
		if err := a.leader().node.TransferLeadership(t.Context(), ""); err != nil {
			t.Fatal(err)
		}
		settled := -1
		for began := time.Now(); a.moves() != settled; time.Sleep(30 * time.Second) { // two rounds
			settled = a.moves()
			if time.Since(began) > 5*time.Minute {
				t.Fatalf("streams still move, after %d moves", settled)
			}
		}
		_, highest := a.spread()
		if highest > 1.15 {
			t.Errorf("the busiest origin has %.2f of the mean", highest)
		}

		r := rand.New(rand.NewPCG(*first, 1))
		var usual []int
		a.change(func(_ int, s *show) { usual = append(usual, s.viewers) })
		for range 12 {
			a.change(func(i int, s *show) { s.viewers = int(float64(usual[i])*(0.9+0.2*r.Float64()) + 0.5) })
		}
		later := a.moves() - settled
		t.Logf("after %d moves the busiest origin has %.2f of the mean; audiences that swing by 10 %% cause %d more in a minute", settled, highest, later)
		if later > settled/5 {
			t.Error("too many streams follow the swings")
		}
	})
}

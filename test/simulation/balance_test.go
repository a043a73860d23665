package simulation

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/test/kit/waittest"
)

// unevenFleet has 1000 streams with very unequal audiences on 90 origins, and 10 new origins without any.
func unevenFleet(t *testing.T, seed uint64) *audience {
	t.Helper()
	a := newAudience(startFleet(t, fleetVoters, 2*time.Millisecond, 5), nil)
	a.addOrigins(90)

	// Otherwise the order of goroutines, and not the seed, would decide which streams share an origin.
	a.startAvoiding(1000, a.anyPeer, func(i int) (others []lb.OriginID) {
		for n := 1; n < 90; n++ {
			others = append(others, originNumber((i*90/1000+n)%90))
		}

		return others
	})

	a.addOrigins(10)
	r := rand.New(rand.NewPCG(seed, 0))
	a.change(func(_ int, s *show) { s.viewers = paretoViewers(r, 2000) })
	if _, highest := a.spread(); highest < 1.5 {
		t.Fatalf("the busiest origin starts at %.2f of the mean; want a harder case", highest)
	}
	return a
}

func (a *audience) awaitRebalance(at *fleetPeer) (progress lb.Rebalance) {
	a.t.Helper()
	for began := time.Now(); time.Since(began) < 10*time.Minute; time.Sleep(time.Second) {
		var err error
		progress, err = at.balancer.Rebalance(a.t.Context())
		if err == nil && progress.Pending == 0 {
			time.Sleep(keyFrameInterval) // until the shows have noted their origins
			return progress
		}
	}
	a.t.Fatalf("the rebalance does not end: %+v", progress)
	return progress
}

func TestRebalanceEvensOutAHundredOrigins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := unevenFleet(t, *first)
		a.change(func(i int, s *show) { s.fixed = i%10 == 0 && s.viewers < 20 })
		_, before := a.spread()
		at := a.peers[4]
		preview, err := at.balancer.PlanRebalance(t.Context(), 0)
		if err != nil || a.moves() > 0 {
			t.Fatalf("plan: %v, with %d moves made", err, a.moves())
		}
		began := time.Now()
		plan, err := at.balancer.StartRebalance(t.Context(), 0)
		if err != nil || !slices.Equal(plan.Moves, preview.Moves) {
			t.Fatalf("start: %v, with %d moves; the preview had %d", err, len(plan.Moves), len(preview.Moves))
		}
		progress := a.awaitRebalance(at)
		lowest, highest := a.spread()
		t.Logf("%d moves in %s: the busiest origin went from %.2f to %.2f of the mean, the emptiest to %.2f", a.moves(), time.Since(began), before, highest, lowest)
		if highest > 1.15 || lowest < 0.25 { // the few giants make up much of the mean
			t.Errorf("the origins have %.2f to %.2f of the mean", lowest, highest)
		}
		if moves := a.moves(); moves != len(plan.Moves) || progress.Moved != moves || moves > len(a.shows)/3 {
			t.Errorf("%d moves of %d planned; progress %+v", moves, len(plan.Moves), progress)
		}
		if again, err := at.balancer.PlanRebalance(t.Context(), 0); err != nil || len(again.Moves) > 0 {
			t.Errorf("the next plan: %v, %+v", err, again.Moves)
		}
	})
}

// Half of the origins are in their slow start, as during an upgrade.
func TestDrainAndFailureGiveEvenShares(t *testing.T) {
	for name, remove := range map[string]func(a *audience, o lb.Origin) error{
		"drain": func(a *audience, o lb.Origin) error {
			return a.leader().balancer.Evacuate(a.t.Context(), o.ID, time.Time{})
		},
		"failure": func(a *audience, o lb.Origin) error {
			a.dead.Store(o.ID, true)
			_, err := a.leader().node.Propose(a.t.Context(), fsm.SetUp{ID: o.ID, Incarnation: o.Incarnation})
			time.Sleep(keyFrameInterval)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := newAudience(startFleet(t, fleetVoters, 2*time.Millisecond, 5), nil)
				a.setPolicy(fsm.Policy{SlowStart: time.Hour})
				a.addOrigins(1)
				a.start(120, a.anyPeer)
				r := rand.New(rand.NewPCG(*first, 2))
				a.change(func(_ int, s *show) { s.viewers = paretoViewers(r, 40) })
				a.addOrigins(2)
				time.Sleep(time.Minute)
				a.setPolicy(fsm.Policy{SlowStart: time.Minute})
				a.addOrigins(2)
				time.Sleep(time.Second - time.Duration(time.Now().Nanosecond()))
				o, _ := a.leader().balancer.Origin(originNumber(0))
				if err := remove(a, o.Origin); err != nil {
					t.Fatal(err)
				}
				waittest.Within(t, 20*time.Second, "the origin is empty", func() bool {
					sums, _ := a.loads()
					return sums[o.ID] == 0
				})
				sums, _ := a.loads()
				delete(sums, o.ID)
				shares := slices.Collect(maps.Values(sums))
				if slices.Max(shares) > 1.25*slices.Min(shares) {
					t.Errorf("the origins have %v connections", sums)
				}
			})
		})
	}
}

func TestNewStreamsAvoidALargeAudienceAndStillSpread(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAudience(startFleet(t, fleetVoters, 2*time.Millisecond, 5), nil)
		a.addOrigins(3)
		old := a.start(9, a.anyPeer)
		viewers := map[lb.OriginID]int{originNumber(0): 2000, originNumber(1): 100, originNumber(2): 110}
		a.change(func(_ int, s *show) { s.viewers = viewers[s.origins[0]] })
		time.Sleep(time.Minute)
		counts := make(map[lb.OriginID]int)
		for range 4 { // their audiences have not come yet
			for _, s := range a.start(5, a.anyPeer) {
				counts[s.origins[0]]++
			}
			time.Sleep(5 * time.Second)
		}
		if counts[originNumber(0)] > 0 || counts[originNumber(1)] > 11 || counts[originNumber(2)] > 11 {
			t.Errorf("after %d streams, the new ones went to %v", len(old), counts)
		}
	})
}

// Peers 0 to 2 and the even origins are in one region, the others in a second one.
func TestStreamsStayInTheirRegion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		isEven := func(name string) bool { return strings.ContainsAny(name[len("origin-00"):][:1], "02468") }
		a := newAudience(startFleet(t, fleetVoters, 2*time.Millisecond, 5), func(peer int, endpoint string) time.Duration {
			if isEven(endpoint) == (peer < 3) {
				return time.Duration(1+peer) * time.Millisecond / 2
			}
			return 100 * time.Millisecond
		})
		crossing := func() (count int) {
			time.Sleep(20 * time.Second)
			a.change(func(_ int, s *show) {
				if isEven(string(s.origins[len(s.origins)-1])) != (s.at < 3) {
					count++
				}
			})
			return count
		}
		a.addOrigins(4)
		time.Sleep(200 * time.Millisecond)
		a.start(20, a.anyPeer)
		if err := a.leader().node.TransferLeadership(t.Context(), ""); err != nil {
			t.Fatal(err)
		}
		time.Sleep(4 * time.Second)
		a.start(20, a.anyPeer)
		sums, _ := a.loads()
		if want := (map[lb.OriginID]float64{"origin-000": 12, "origin-001": 8, "origin-002": 12, "origin-003": 8}); crossing() > 0 || !maps.Equal(sums, want) {
			t.Fatalf("%d streams cross, and the origins have %v; want %v", crossing(), sums, want)
		}
		b := a.leader().balancer
		for i, want := range []int{0, 24} { // only the second drain leaves the region without an origin
			if err := b.Evacuate(t.Context(), originNumber(2*i), time.Time{}); err != nil {
				t.Fatal(err)
			}
			if got := crossing(); got != want {
				t.Fatalf("after drain %d, %d streams cross; want %d", i, got, want)
			}
		}
		if err := b.Ready(t.Context(), originNumber(0)); err != nil {
			t.Fatal(err)
		}
		if _, err := b.StartRebalance(t.Context(), 0); err != nil {
			t.Fatal(err)
		}
		if progress := a.awaitRebalance(a.peers[0]); crossing() > 0 {
			t.Errorf("%d streams still cross after a rebalance: %+v", crossing(), progress)
		}
	})
}

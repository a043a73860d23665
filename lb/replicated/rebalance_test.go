package replicated_test

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/replicated"
	"srsx/test/kit/lbtest"
)

// measure runs a peer's meters until the test ends.
func (p *peer) measure(t *testing.T, m lb.Meters) {
	t.Helper()
	var running sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	t.Cleanup(func() { stop(); running.Wait() })
	running.Go(func() { p.Measure(ctx, m) })
}

// Four streams share two origins. The audience keeps going to the two that are on the same origin.
func TestAutomaticRebalanceIgnoresPeaksAndMovesNothingBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := peers(t, 2, func(_ int, c *replicated.Config) { c.Policy = fsm.Policy{RebalanceInterval: time.Minute} })
		at := all[1]
		for _, id := range []string{"a", "b"} {
			if err := at.Register(t.Context(), lb.Registration{Origin: fakeOrigin(id)}); err != nil {
				t.Fatal(err)
			}
		}
		var leases []lb.Lease
		for i := range 4 {
			l, err := at.Acquire(t.Context(), lb.Want{Stream: lb.Stream{VHost: "v", App: "live", Name: strconv.Itoa(i)}, Publish: true, Movable: true})
			if err != nil {
				t.Fatal(err)
			}
			leases = append(leases, l)
		}
		var popular atomic.Pointer[map[lb.Stream]bool]
		popular.Store(&map[lb.Stream]bool{})
		at.measure(t, lb.Meters{Usage: func() (usage []lb.StreamUsage) {
			for _, l := range leases {
				u := lb.StreamUsage{Stream: l.Placement.Stream, Published: true, Players: 100}
				if (*popular.Load())[u.Stream] {
					u.Players = 200
				}
				usage = append(usage, u)
			}
			return usage
		}})
		watch := func(id lb.OriginID, length time.Duration) {
			streams := make(map[lb.Stream]bool)
			for p := range at.Placements() {
				streams[p.Stream] = p.Origin == id
			}
			popular.Store(&streams)
			for range length / time.Second {
				time.Sleep(time.Second)
				for _, l := range leases {
					lbtest.Feed(at, l)
				}
			}
		}
		moves := func() map[lb.Stream]int {
			counts := make(map[lb.Stream]int)
			for _, c := range at.log.since(0) {
				if move, ok := c.(fsm.AddCopy); ok {
					counts[move.Stream]++
				}
			}
			return counts
		}
		for range 20 {
			watch("a", 4*time.Second)
			watch("", 13*time.Second)
		}
		if len(moves()) > 0 {
			t.Fatalf("peaks of four seconds have moved %v", moves())
		}
		for i := range 8 {
			watch([]lb.OriginID{"a", "b"}[i%2], 3*time.Minute)
		}
		for stream, count := range moves() {
			if count > 1 {
				t.Errorf("%s has moved %d times within half an hour", stream, count)
			}
		}
		if len(moves()) == 0 {
			t.Error("a lasting imbalance has moved nothing")
		}
	})
}

func TestLeaderAsksOnlyOriginsThatSendNoLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := peers(t, 2)

		var mu sync.Mutex
		asked := make(map[string][]time.Time) // by "peer origin"
		for i, p := range all {
			p.measure(t, lb.Meters{Usage: func() []lb.StreamUsage { return nil }, Load: func(_ context.Context, o lb.Origin) (lb.Load, error) {
				mu.Lock()
				defer mu.Unlock()

				key := fmt.Sprint(i, " ", o.ID)
				asked[key] = append(asked[key], time.Now())
				if o.ID == "mute" {
					return lb.Load{}, errors.ErrUnsupported
				}
				return lb.Load{CPUPercent: 95, At: time.Now()}, nil
			}})
		}
		static := fakeOrigin("static")
		static.Static = true
		for range 5 {
			for _, r := range []lb.Registration{
				{Origin: static}, {Origin: fakeOrigin("mute")}, {Origin: fakeOrigin("plain")}, {Origin: fakeOrigin("summaries"), Load: &lb.Load{CPUPercent: 5}},
			} {
				time.Sleep(time.Millisecond) // between two rounds of questions
				if err := all[1].Register(t.Context(), r); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(6 * time.Second)
		}

		mu.Lock()
		defer mu.Unlock()

		if len(asked) != 3 || len(asked["0 static"]) < 5 || len(asked["0 plain"]) < 5 || len(asked["0 mute"]) != 1 {
			t.Errorf("asked %v; want static and plain all the time, and mute once, by the leader", asked)
		}

		// The time of the first question varies, because a peer that has just started may report early.
		for key, times := range asked {
			for i := 1; i < len(times); i++ {
				if pause := times[i].Sub(times[i-1]); pause.Round(time.Second) != 6*time.Second {
					t.Errorf("%s is asked again after %s; want six seconds", key, pause)
				}
			}
		}

		if o, _ := all[1].Origin("static"); o.Load == nil || o.Load.CPUPercent != 95 || !o.LastSeen.IsZero() {
			t.Errorf("the other peer has %+v; want the load, and no heartbeat", o)
		}
	})
}

func TestCapacityIsUnknownWithoutALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cutOff := peers(t, 2)[1]
		cutOff.measure(t, lb.Meters{Usage: func() []lb.StreamUsage { return nil }})
		time.Sleep(5 * time.Second)
		if len(cutOff.Pools()) != 1 {
			t.Fatalf("pools = %v; want that of all origins", cutOff.Pools())
		}
		cutOff.disconnect()
		if _, err := cutOff.Capacity(t.Context()); !errors.Is(err, lb.ErrUndecided) {
			t.Errorf("Capacity = %v; want ErrUndecided", err)
		}
		time.Sleep(15 * time.Second)
		if pools := cutOff.Pools(); pools != nil {
			t.Errorf("pools = %v; want no outdated figures", pools)
		}
	})
}

func TestIdlePeersOfALargeClusterReportRarely(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count, window = 200, 30 * time.Second
		all := peers(t, count)
		var isBusy atomic.Bool
		cam := lb.Stream{VHost: "v", App: "live", Name: "cam"}
		for i, p := range all {
			p.measure(t, lb.Meters{Usage: func() []lb.StreamUsage {
				if i == 1 && isBusy.Load() {
					return []lb.StreamUsage{{Stream: cam, Published: true, Players: 9}}
				}
				return nil
			}})
		}
		time.Sleep(15 * time.Second)
		before := all[0].log.usageReports.Load()
		time.Sleep(window)
		if perSecond := (all[0].log.usageReports.Load() - before) / int64(window/time.Second); perSecond > 25 || all[2].Pools() == nil {
			t.Errorf("%d reports a second, pools %v; want at most 25, and the pools at each peer", perSecond, all[2].Pools())
		}
		if err := all[1].Register(t.Context(), lb.Registration{Origin: fakeOrigin("a")}); err != nil {
			t.Fatal(err)
		}
		if _, err := all[1].Acquire(t.Context(), lb.Want{Stream: cam, Publish: true, Movable: true}); err != nil {
			t.Fatal(err)
		}
		isBusy.Store(true)
		time.Sleep(3 * time.Second)
		if c, err := all[2].Capacity(t.Context()); err != nil || c.Origins[0].Connections != 10 {
			t.Errorf("three seconds after a peer's first stream: %+v, %v", c.Origins, err)
		}
	})
}

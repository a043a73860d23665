package ratelimit

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/proxy"
)

func unlimited() Limits {
	return Limits{Sessions: -1, SessionsPerClient: -1, SessionRate: -1, SessionRatePerClient: -1, PlacementRate: -1, PlacementRatePerClient: -1}
}

func addr(n uint32) netip.Addr {
	return netip.AddrFrom4([4]byte{byte(n >> 24), byte(n >> 16), byte(n >> 8), byte(n)})
}

func requireLimit(t *testing.T, err error, name string) {
	t.Helper()
	limit := (*proxy.LimitError)(nil)
	if !errors.As(err, &limit) || limit.Limit != name || !errors.Is(err, lb.ErrLimit) {
		t.Errorf("err = %v; want the limit of %s", err, name)
	}
}

func TestTablesOfClientsAreBounded(t *testing.T) {
	limits := unlimited()
	limits.SessionRatePerClient = 1e9
	limits.PlacementRatePerClient = 1e9
	l := limits.ForSessions()
	placements := limits.ForPlacements()
	for n := range uint32(3 * maxClients) {
		if err := l.Acquire(t.Context(), addr(n)); err != nil {
			t.Fatal(err)
		}
		if err := placements.Wait(t.Context(), addr(n)); err != nil {
			t.Fatal(err)
		}
		l.Release(addr(n))
	}
	for _, b := range []*Buckets{l.current.Load().clients, placements.current.Load().clients} {
		if b.cache.Len() != maxClients {
			t.Errorf("%d clients are remembered; want %d", b.cache.Len(), maxClients)
		}
	}
	if len(l.byClient) != 0 || l.open != 0 {
		t.Errorf("%d clients have %d sessions open; want none", len(l.byClient), l.open)
	}
}

func TestSessionsAreLimitedAtOnceAndPerClient(t *testing.T) {
	limits := unlimited()
	limits.Sessions = 3
	limits.SessionsPerClient = 2
	l := limits.ForSessions()
	for _, client := range []uint32{1, 1, 2} {
		if err := l.Acquire(t.Context(), addr(client)); err != nil {
			t.Fatal(err)
		}
	}
	requireLimit(t, l.Acquire(t.Context(), addr(3)), "sessions")
	l.Release(addr(2))
	requireLimit(t, l.Acquire(t.Context(), addr(1)), "sessions per address")
	if err := l.Acquire(t.Context(), addr(3)); err != nil {
		t.Errorf("another client: %v; want it admitted", err)
	}
}

func TestFloodFromOneAddressDoesNotStarveOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limits := unlimited()
		limits.SessionRate = 10 // bursts of 50 and 10
		limits.SessionRatePerClient = 2
		limits.PlacementRate = 10
		limits.PlacementRatePerClient = 1
		l := limits.ForSessions()
		placements := limits.ForPlacements()
		admitted := 0
		placed := 0
		for range 10_000 {
			if l.Acquire(t.Context(), addr(1)) == nil {
				admitted++
			}
			if placements.Wait(t.Context(), addr(1)) == nil {
				placed++
			}
		}
		if admitted != 10 || placed != 10 {
			t.Errorf("%d sessions and %d new streams of one address; want its bursts of 10", admitted, placed)
		}
		for range 5 {
			if err := errors.Join(l.Acquire(t.Context(), addr(2)), placements.Wait(t.Context(), addr(2))); err != nil {
				t.Errorf("another address: %v; want it admitted", err)
			}
		}
		time.Sleep(3 * time.Second)
		for range 6 {
			if err := l.Acquire(t.Context(), addr(1)); err != nil {
				t.Errorf("after 3 s: %v; want two a second again", err)
			}
		}
		requireLimit(t, l.Acquire(t.Context(), addr(1)), "rate of sessions per address")
	})
}

func TestRatesInTotal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limits := unlimited()
		limits.SessionRate = 2 // bursts of ten each
		limits.PlacementRate = 1
		l := limits.ForSessions()
		placements := limits.ForPlacements()
		for n := range uint32(10) {
			if err := errors.Join(l.Acquire(t.Context(), addr(n)), placements.Wait(t.Context(), addr(n))); err != nil {
				t.Fatal(err)
			}
		}
		requireLimit(t, l.Acquire(t.Context(), addr(11)), "rate of sessions")
		requireLimit(t, placements.Wait(t.Context(), addr(11)), "rate of new streams")
		if l.open != 10 {
			t.Errorf("%d sessions count as open; want the 10 admitted", l.open)
		}
	})
}

// A user of IPv6 has a /64 and could take a new address for each session.
func TestClientOfIPv6IsItsNetwork(t *testing.T) {
	limits := unlimited()
	limits.SessionsPerClient = 1
	l := limits.ForSessions()
	at := netip.MustParseAddr("2001:db8::1").As16()
	if err := l.Acquire(t.Context(), netip.AddrFrom16(at)); err != nil {
		t.Fatal(err)
	}
	for range 100 {
		at[15], at[8] = byte(rand.Uint32()), byte(rand.Uint32())
		requireLimit(t, l.Acquire(t.Context(), netip.AddrFrom16(at)), "sessions per address")
	}
	at[7] = 1
	if err := l.Acquire(t.Context(), netip.AddrFrom16(at)); err != nil {
		t.Errorf("another network: %v; want it admitted", err)
	}
	if err := l.Acquire(t.Context(), netip.MustParseAddr("192.0.2.1")); err != nil {
		t.Fatal(err)
	}
	requireLimit(t, l.Acquire(t.Context(), netip.MustParseAddr("::ffff:192.0.2.1")), "sessions per address")
}

func TestBurstFromOneAddressWaitsAndAFloodIsRefused(t *testing.T) {
	for name, c := range map[string]struct {
		exempt            bool
		clients, admitted int
	}{
		"a studio":              {false, 1500, 1500},
		"more than both bursts": {false, 2800, 2800},
		"a flood":               {false, 7000, 2900},
		"a load balancer":       {true, 7000, 7000},
	} {
		synctest.Test(t, func(t *testing.T) {
			limits := Limits{Exempt: func(netip.Addr) bool { return c.exempt }}
			l := limits.ForSessions()
			placements := limits.ForPlacements()
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			var admitted atomic.Int64
			var crowd sync.WaitGroup
			for range c.clients {
				crowd.Go(func() {
					if l.Acquire(ctx, addr(1)) == nil && placements.Wait(ctx, addr(1)) == nil {
						admitted.Add(1)
					}
				})
			}
			crowd.Wait()
			if got := int(admitted.Load()); got < c.admitted || got > c.admitted+100 || ctx.Err() != nil {
				t.Errorf("%s: %d of %d admitted (%v); want about %d before the deadline", name, got, c.clients, ctx.Err(), c.admitted)
			}
		})
	}
}

func TestOpenByAddrCountsEachIPv6Address(t *testing.T) {
	l := New(Config{
		Open: Limit[int]{Max: -1}, OpenPerClient: Limit[int]{"address", 1}, OpenByAddr: true,
		Rate: Limit[float64]{Max: -1}, RatePerClient: Limit[float64]{"rate", 0.001}, Burst: 2000 * time.Second,
	})
	first := netip.MustParseAddr("2001:db8::1")
	if err := errors.Join(l.Acquire(t.Context(), first), l.Acquire(t.Context(), first.Next())); err != nil {
		t.Fatal(err)
	}
	requireLimit(t, l.Acquire(t.Context(), first), "address")
	requireLimit(t, l.Acquire(t.Context(), first.Next().Next()), "rate") // still by /64
}

func TestBusyAddressKeepsItsBucket(t *testing.T) {
	buckets := NewBuckets(1, time.Second, 4)
	busy := buckets.Of(addr(0))
	for n := range uint32(12) {
		buckets.Of(addr(n + 1))
		if buckets.Of(addr(0)) != busy || buckets.cache.Len() > 4 {
			t.Fatalf("%d buckets after %d other addresses; want at most 4, with the busy one", buckets.cache.Len(), n+1)
		}
	}
}

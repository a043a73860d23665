package locate_test

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/lb/locate"
	"srsx/test/kit/grouptest"
)

func TestEdgeAtWhichNoViewerArrivesIsSparedAndTriedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		groups := grouptest.Mesh("proxy", "other")
		proxy, _ := run(t, groups[0], nil)
		other, _ := run(t, groups[1], nil)

		report := idle("a")
		pass := func(seconds int, arrivals uint64) {
			for range seconds {
				report.Made++
				report.Arrivals = map[string]uint64{"http": arrivals}
				_ = proxy.HandIn(report)
				time.Sleep(time.Second)
			}
		}
		require := func(what string, want bool, clients ...byte) {
			for _, n := range clients {
				client := netip.AddrFrom4([4]byte{192, 0, 2, n})
				sites := proxy.Locate(t.Context(), lb.EdgeQuestion{Stream: "live/cam", Listener: "http", Client: client})
				if (len(sites) > 0) != want {
					t.Fatalf("%s: client %d is sent to %q", what, n, namesOf(sites))
				}
				if want {
					proxy.NoteSent("a", "http", client)
				}
			}
		}

		pass(1, 0)
		require("at first", true, 1, 1, 1, 1, 1, 1, 1)
		pass(4, 0)
		require("it cannot reach the edge", false, 1)
		require("one client bars no other", true, 2, 3, 4, 5)

		pass(5, 0)
		require("five have not arrived", false, 6)
		if load := other.Loads(t.Context())[0]; load.State != lb.EdgeUnreached || load.Problem == "" {
			t.Errorf("another peer shows %+v", load)
		}

		pass(6, 0)
		require("a known client does not use up the trial", true, 2, 6)
		require("after the trial", false, 7)

		pass(5, 1)
		require("a viewer has arrived", true, 1, 7)
		if load := other.Loads(t.Context())[0]; load.State != lb.EdgeUp {
			t.Errorf("after the repair, another peer shows %+v", load)
		}
	})
}

func TestGuardedCrowdIsBookedAtItsRealRate(t *testing.T) {
	for rate, want := range map[int64]int{25_000: 450, 125_000: 50} {
		report := idle("a")
		report.MaxBandwidth = 12_500_000
		report.Bandwidth = 50 * locate.DefaultRate // all that it has, by its own guess
		report.Pulls = []lb.EdgePull{{Stream: "live/radio", Viewers: 50}}
		board := boardOf(report)

		v := viewerOf("live/radio")
		v.Guarded = true
		v.Rate = rate

		sent := 0
		for len(board.Choose(v, start)) > 0 {
			sent++
		}
		if sent != want {
			t.Errorf("at %d bytes a second, %d more viewers are sent; want %d", rate, sent, want)
		}
	}
}

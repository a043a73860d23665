package routing_test

import (
	"context"
	"io"
	"slices"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy"
)

// strand lets a viewer fail over from an origin that only the balancer's probes have lost.
func (f *fleet) strand(id lb.OriginID) (viewer *client) {
	f.t.Helper()
	time.Sleep(2300 * time.Millisecond)
	f.inflict(unseen, id)
	f.balancer.Suspect(id, io.EOF)
	time.Sleep(100 * time.Millisecond)

	viewer = f.player()
	if viewer.Origin().ID == id {
		f.t.Fatal("the viewer has not failed over")
	}

	return viewer
}

func TestStrandedPublisherReclaimsItsStream(t *testing.T) {
	for _, movable := range []bool{true, false} {
		withFleet(t, 1, func(t *testing.T, f *fleet) {
			t.Helper()
			publisher := f.open(proxy.Request{Publish: true, Movable: movable})
			fed := publisher.Origin().ID
			viewer := f.strand(fed)

			f.inflict(mended, fed)
			time.Sleep(3 * time.Second)

			requireErr(t, "publisher", context.Cause(publisher.Context()), nil)
			if p, _, _ := f.balancer.Lookup(stream); p.Origin != fed || !p.Publishing || publisher.changes.Load() > 0 {
				t.Errorf("placement = %+v; want it published on %s, without a change for the publisher", p, fed)
			}

			history := f.balancer.History(stream)
			if !slices.ContainsFunc(history, func(e lb.Event) bool { return e.Reason == "failover called off" }) {
				t.Errorf("history = %+v; want the move's true reason", history)
			}

			if viewer.Targets() != nil {
				t.Error("the viewer stays at the origin without media")
			}
		})
	}
}

func TestStrandedPublisherFollowsIfItCannotReclaim(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		publisher := f.publisher()
		fed := publisher.Origin()
		requireErr(t, "drain", f.balancer.Drain(t.Context(), fed.ID, time.Time{}), nil)
		viewer := f.strand(fed.ID)

		f.inflict(mended, fed.ID)
		time.Sleep(3 * time.Second)

		if publisher.changes.Load() == 0 || publisher.Targets() != nil {
			t.Fatal("the publisher was not told to leave")
		}

		requireErr(t, "Recover", publisher.Recover(t.Context(), fed, proxy.ErrOriginLost), nil)
		if publisher.Origin().ID != viewer.Origin().ID {
			t.Errorf("the publisher feeds %s; want the viewer's origin", publisher.Origin().ID)
		}
	})
}

func TestShortOutageMovesNoSession(t *testing.T) {
	for phase := time.Duration(0); phase < time.Second; phase += 110 * time.Millisecond {
		for outage, moves := range map[time.Duration]bool{3300 * time.Millisecond: false, 5100 * time.Millisecond: true} {
			withFleet(t, 1, func(t *testing.T, f *fleet) {
				t.Helper()
				publisher := f.publisher()
				time.Sleep(2*time.Second + phase)

				f.inflict(lineDown, publisher.Origin().ID)
				time.Sleep(outage)
				f.inflict(mended, publisher.Origin().ID)
				time.Sleep(5 * time.Second)

				if told := publisher.changes.Load() > 0; told != moves {
					t.Errorf("outage of %s at %s: failover = %t; want %t", outage, phase, told, moves)
				}
			})
		}
	}
}

func TestPullFailsOverOnlyIfItsOwnLineWorks(t *testing.T) {
	for _, isOwnLine := range []bool{true, false} {
		withFleet(t, 1, func(t *testing.T, f *fleet) {
			t.Helper()
			pull := f.open(proxy.Request{Kind: "pull", Movable: true})
			from := pull.Origin()
			time.Sleep(2300 * time.Millisecond)

			away := []lb.OriginID{from.ID}
			if isOwnLine {
				away = []lb.OriginID{"a", "b", "c"}
			}

			f.inflict(lineDown, away...)
			time.AfterFunc(8*time.Second, func() { f.inflict(mended, away...) })
			time.Sleep(5 * time.Second)

			requireErr(t, "Recover", pull.Recover(t.Context(), from, proxy.ErrOriginLost), nil)
			if stays := pull.Origin().ID == from.ID; stays != isOwnLine {
				t.Errorf("its own line: %t; the pull stays: %t", isOwnLine, stays)
			}

			time.Sleep(5 * time.Second)
		})
	}
}

package routing_test

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/routing"
	"srsx/test/kit/waittest"
)

func TestNewStreamGoesElsewhereWhenItsOriginRefuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(deadOrigin("dead"), liveOrigin("live"))
		r := run(t, f, routing.Config{})
		s := open(t, r)
		mustDial(t, s)
		if got := s.Origin().ID; got != "live" {
			t.Errorf("origin = %s; want live", got)
		}
		if !slices.Contains(f.suspected, "dead") {
			t.Error("the origin was not reported to the balancer")
		}
		s.End(nil)
		if f.holds() != 0 {
			t.Errorf("%d holds left; want 0", f.holds())
		}
		// The next new stream avoids it without a dial.
		next := request()
		next.Stream.Name = "next"
		other, err := r.Open(t.Context(), next)
		if err != nil {
			t.Fatal(err)
		}
		defer other.End(nil)
		if got := other.Origin().ID; got != "live" {
			t.Errorf("next stream is on %s; want live", got)
		}
	})
}

// shortContext is for calls that are expected to time out.
func shortContext(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	t.Cleanup(cancel)
	return ctx
}

func TestPlacedStreamStaysUntilTheBackendSaysDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(deadOrigin("dead"), liveOrigin("live"))
		r := run(t, f, routing.Config{})
		first := open(t, r) // another session relies on the placement
		defer first.End(nil)

		second := open(t, r)
		_, err := second.Dial(shortContext(t))
		if !errors.Is(err, proxy.ErrUnreachable) {
			t.Fatalf("Dial = %v; want ErrUnreachable", err)
		}
		if got := second.Origin().ID; got != "dead" {
			t.Errorf("origin = %s; want the stream to stay", got)
		}
		second.End(err)

		f.onSuspect = func(id lb.OriginID) { f.setState(id, lb.Down) }
		third := open(t, r)
		defer third.End(nil)
		mustDial(t, third)
		if got := third.Origin().ID; got != "live" {
			t.Errorf("origin after the verdict = %s; want live", got)
		}
	})
}

func TestClientLeavesASilentHostAsSoonAsItIsDeclaredDown(t *testing.T) {
	for verdictAt := 1600 * time.Millisecond; verdictAt < placeTimeout; verdictAt += 400 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			silent := lb.Origin{ID: "silent", Endpoints: lb.Endpoints{RTMP: []string{silentAddr}}}
			f := newFake(silent, liveOrigin("live"))
			r := run(t, f, routing.Config{PlaceTimeout: placeTimeout})
			t.Cleanup(func() { time.Sleep(time.Minute) }) // for the last checks

			first := open(t, r) // another session relies on the placement
			defer first.End(nil)
			second := open(t, r)
			defer second.End(nil)

			began := time.Now()
			time.AfterFunc(verdictAt, func() { f.setState(silent.ID, lb.Down) })
			mustDial(t, second)

			if late := time.Since(began) - verdictAt; late > 100*time.Millisecond {
				t.Errorf("connected %s after a verdict at %s; want it at once", late, verdictAt)
			}
		})
	}
}

func TestUnreachableFailsOverOnlyBeforeMedia(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(deadOrigin("dead"), liveOrigin("live"))
		r := run(t, f, routing.Config{})
		s := open(t, r)
		if err := s.Unreachable(t.Context(), s.Origin(), errors.New("refused")); err != nil {
			t.Fatal(err)
		}
		if got := s.Origin().ID; got != "live" {
			t.Errorf("origin = %s; want live", got)
		}
		s.Count(1, 0)
		if err := s.Unreachable(t.Context(), s.Origin(), errors.New("refused")); !errors.Is(err, proxy.ErrUnreachable) {
			t.Errorf("Unreachable after media = %v; want ErrUnreachable", err)
		}
		s.End(nil)
	})
}

// Two requests of one HLS viewer may wait for the same silent host.
func TestLateDialFailureSparesTheNextOrigin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := run(t, newFake(deadOrigin("dead"), liveOrigin("live")), routing.Config{})
		s := open(t, r)
		defer s.End(nil)

		dialed := s.Origin()
		for range 2 {
			if err := s.Unreachable(t.Context(), dialed, errors.New("refused")); err != nil {
				t.Fatal(err)
			}
		}

		if got := r.Ejected(); len(got) != 1 || got[0] != "dead" {
			t.Errorf("ejected = %v; want only dead", got)
		}
	})
}

func TestEjectedOriginComesBackByProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		origin := liveOrigin("a")
		f := newFake(origin)
		r := run(t, f, routing.Config{PlaceTimeout: 200 * time.Millisecond})
		s := open(t, r)
		// This ejects the only origin.
		if err := s.Unreachable(t.Context(), s.Origin(), errors.New("timeout")); err == nil {
			t.Fatal("Unreachable found another origin; want none")
		}
		s.End(nil)
		waittest.Eventually(t, "return of the origin", func() bool {
			s, err := r.Open(t.Context(), request())
			if err != nil {
				return false
			}
			s.End(nil)
			return true
		})
	})
}

// An origin with a dead UDP port still serves TCP, and needs a probe for that protocol.
func TestSRTEjectionDoesNotAffectTCP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var srtWorks atomic.Bool
		f := newFake(liveOrigin("a"))
		r := run(t, f, routing.Config{ProbeSRT: func(context.Context, string) error {
			if !srtWorks.Load() {
				return errors.New("silent")
			}
			return nil
		}})
		bySRT := request()
		bySRT.Protocol = lb.SRT
		s, err := r.Open(t.Context(), bySRT)
		if err != nil {
			t.Fatal(err)
		}
		s.End(s.Unreachable(shortContext(t), s.Origin(), errors.New("silent")))
		if got := r.Ejected(); !slices.Equal(got, []lb.OriginID{"a"}) {
			t.Errorf("Ejected = %v; want a", got)
		}
		s, err = r.Open(shortContext(t), bySRT)
		if err == nil {
			t.Error("a new SRT stream was placed where SRT is dead")
			s.End(nil)
		}
		byRTMP := open(t, r)
		mustDial(t, byRTMP)
		byRTMP.End(nil)
		if len(r.Ejected()) == 0 {
			t.Error("a TCP connection readmitted the origin for SRT")
		}
		srtWorks.Store(true)
		waittest.Eventually(t, "return of the origin", func() bool { return len(r.Ejected()) == 0 })
	})
}

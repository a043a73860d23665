package routing_test

import (
	"errors"
	"net/http"
	"slices"
	"strconv"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/origin/health"
	"srsx/proxy/session/outcome"
	"srsx/test/kit/routertest"
)

// start opens a session that has no media yet.
func (f *fleet) start(name string, r proxy.Request) proxy.Session {
	f.t.Helper()
	r.Stream = lb.Stream{VHost: stream.VHost, App: stream.App, Name: name}
	r.Kind = "rtmp"
	r.Movable = true
	r.Client = request().Client
	s, err := f.router.Open(f.t.Context(), r)
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { s.End(nil) })
	return s
}

func (f *fleet) stateOf(id lb.OriginID) lb.OriginState {
	o, _ := f.balancer.Origin(id)
	return o.State
}

func (f *fleet) verdicts() []health.Verdict { return f.router.Health().Verdicts(lb.Stream{}) }

// keepOnly removes all origins but one.
func (f *fleet) keepOnly(id lb.OriginID) {
	for _, o := range f.balancer.Origins() {
		if o.ID != id {
			requireErr(f.t, "Remove", f.balancer.Remove(f.t.Context(), o.ID), nil)
		}
	}
}

func TestSilentPortTakesTheStreamElsewhere(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		publisher := f.publisher()
		full := publisher.Origin()
		time.Sleep(2 * time.Second)
		f.inflict(wedge, full.ID)
		player := f.start(stream.Name, proxy.Request{})
		time.Sleep(8 * time.Second)
		if f.stateOf(full.ID) != lb.Down || player.Targets() != nil {
			t.Fatalf("origin is %s, and the waiting player's targets are %v; want it down and gone", f.stateOf(full.ID), player.Targets())
		}
		requireErr(t, "the player's Recover", player.Recover(t.Context(), full, proxy.ErrOriginLost), nil)
		requireErr(t, "the publisher's Recover", publisher.Recover(t.Context(), full, proxy.ErrOriginLost), nil)
		if next := player.Origin().ID; next == full.ID || publisher.Origin().ID != next {
			t.Errorf("player at %s, publisher at %s; want both at one other origin than %s", next, publisher.Origin().ID, full.ID)
		}
		time.Sleep(time.Minute)
		if f.stateOf(full.ID) != lb.Down {
			t.Error("the origin came up while its port was silent")
		}
		f.inflict(restart, full.ID)
		time.Sleep(10 * time.Second)
		if f.stateOf(full.ID) != lb.Up || len(f.verdicts()) > 0 {
			t.Errorf("after its restart the origin is %s, with verdicts %v", f.stateOf(full.ID), f.verdicts())
		}
	})
}

func TestViewerOfHLSShowsASilentPort(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		origin := f.publisher().Origin()
		viewer := f.open(proxy.Request{Kind: "hls", Movable: true})
		for range 5 {
			time.Sleep(3 * time.Second)
			viewer.Count(0, 1)
		}
		if f.stateOf(origin.ID) != lb.Up {
			t.Fatal("a pause between two requests has taken the origin down")
		}

		f.inflict(wedge, origin.ID)
		time.Sleep(8 * time.Second)
		if f.stateOf(origin.ID) != lb.Down {
			t.Error("the origin is up, although its port answers no viewer")
		}
	})
}

func TestLastOriginStaysWithASilentPort(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		f.keepOnly("a")
		f.publisher()
		time.Sleep(2 * time.Second)
		f.inflict(wedge, "a")
		f.start(stream.Name, proxy.Request{})
		time.Sleep(20 * time.Second)
		if v := f.verdicts(); len(v) != 1 || v[0].Trouble != health.Silent || f.stateOf("a") != lb.Up {
			t.Fatalf("origin is %s, verdicts %v; want it up and named", f.stateOf("a"), v)
		}
		began := time.Now()
		f.start("new", proxy.Request{})
		if waited := time.Since(began); waited > 0 {
			t.Errorf("a new stream waited %s for the only origin", waited)
		}
		requireErr(t, "Register", f.balancer.Register(t.Context(), lb.Registration{Origin: routertest.StaticOrigin("b", "b:1935", "")}), nil)
		time.Sleep(10 * time.Second)
		if f.stateOf("a") != lb.Down {
			t.Error("the origin stays up next to one that works")
		}
	})
}

func TestOriginWhoseSessionsFailIsAvoidedForAWhile(t *testing.T) {
	noAnswer := proxy.ErrOriginSilent
	for name, c := range map[string]struct {
		ends    []error // nil: the session had media
		ejected bool
	}{
		"three in a row":    {[]error{noAnswer, noAnswer, noAnswer}, true},
		"one that works":    {[]error{noAnswer, noAnswer, nil, noAnswer}, false},
		"refused clients":   {[]error{proxy.ErrRefused, proxy.ErrRefused, proxy.ErrRefused}, false},
		"clients that left": {[]error{errors.New("client left"), errors.New("client left"), errors.New("client left")}, false},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, 1, func(t *testing.T, f *fleet) {
				t.Helper()
				failing := f.publisher().Origin().ID
				for _, err := range c.ends {
					s := f.start(stream.Name, proxy.Request{})
					if err == nil {
						s.Count(0, 1)
					}
					s.End(err)
				}

				var used []lb.OriginID
				for i := range 9 {
					used = append(used, f.start(strconv.Itoa(i), proxy.Request{}).Origin().ID)
				}
				if slices.Contains(used, failing) == c.ejected {
					t.Errorf("new streams are at %v; want %s avoided: %t", used, failing, c.ejected)
				}

				time.Sleep(31 * time.Second)
				if ejected := f.router.Ejected(); len(ejected) > 0 {
					t.Errorf("after its time, ejected = %v", ejected)
				}
			})
		})
	}
}

func TestRefusalsCountOnlyIfAnotherOriginTakesTheSameKey(t *testing.T) {
	for nextKey, wantEjected := range map[string]int{"key=1": 1, "key=2": 0} {
		withFleet(t, 1, func(t *testing.T, f *fleet) {
			t.Helper()
			f.keepOnly("a")

			names := []string{"one", "two"}
			for _, name := range names {
				f.start(name, proxy.Request{Publish: true, Query: "key=1"}).End(proxy.ErrRefused)
			}
			requireErr(t, "Register", f.balancer.Register(t.Context(), lb.Registration{Origin: routertest.StaticOrigin("b", "b:1935", "")}), nil)

			var encoders []proxy.Session
			for _, name := range names {
				s := f.start(name, proxy.Request{Publish: true, Query: nextKey})
				mustDial(t, s)
				if s.Origin().ID != "b" {
					t.Fatalf("the next attempt of %s returns to the origin that has refused it", name)
				}
				encoders = append(encoders, s)
			}

			for range 20 {
				time.Sleep(time.Second / 2)
				encoders[0].Count(1, 0)
				encoders[1].Count(1, 0)
			}
			if ejected := f.router.Ejected(); len(ejected) != wantEjected {
				t.Errorf("with %s, ejected = %v; want %d", nextKey, ejected, wantEjected)
			}

			time.Sleep(time.Minute)
			for name, want := range map[string]int{"one": wantEjected, "new": 0} {
				_, avoided := f.router.Health().Avoid(lb.Stream{VHost: stream.VHost, App: stream.App, Name: name}, lb.RTMP)
				if len(avoided) != want {
					t.Errorf("with %s, a minute later the stream %s avoids %v; want %d origins", nextKey, name, avoided, want)
				}
			}
		})
	}
}

func TestLackOfDescriptorsBlamesNoOrigin(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		f.publisher()
		f.inflict(noDescriptors, "a", "b", "c")

		_, err := f.start("s", proxy.Request{}).Dial(t.Context())
		time.Sleep(5 * time.Second)

		if err == nil || errors.Is(err, proxy.ErrUnreachable) || len(f.verdicts()) > 0 {
			t.Errorf("Dial = %v, verdicts %v; want an error that blames no origin", err, f.verdicts())
		}
	})
}

func TestPlayersCountOnlyWhileTheirStreamIsPublished(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		timeOut := func() []lb.OriginID {
			for range 10 {
				f.start(stream.Name, proxy.Request{}).End(proxy.Refusal{Status: http.StatusGatewayTimeout})
			}
			return f.router.Ejected()
		}
		if ejected := timeOut(); len(ejected) > 0 {
			t.Errorf("players of a stream that is not published have ejected %v", ejected)
		}
		f.publisher()
		if ejected := timeOut(); len(ejected) != 1 {
			t.Errorf("players of a published stream have ejected %v; want its origin", ejected)
		}
	})
}

func TestVanishedOriginsCostOneTimeout(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		f.keepOnly("a")
		f.start("load", proxy.Request{}) // so that the empty ones look better
		for _, id := range []lb.OriginID{"d", "e", "f", "g", "h", "i", "j", "k"} {
			requireErr(t, "Register", f.balancer.Register(t.Context(), lb.Registration{Origin: routertest.StaticOrigin(id, string(id)+":1935", "")}), nil)
			f.inflict(vanish, id)
		}
		began := time.Now()
		s := f.start("s", proxy.Request{Publish: true})
		mustDial(t, s)
		if took := time.Since(began); took > 2600*time.Millisecond || s.Origin().ID != "a" {
			t.Errorf("at %s after %s; want a, after one dial and one sweep", s.Origin().ID, took)
		}
		time.Sleep(5 * time.Second)
		for _, o := range f.balancer.Origins() {
			if (o.State == lb.Down) == (o.ID == "a") {
				t.Errorf("%s is %s", o.ID, o.State)
			}
		}
	})
}

func TestPlayerOutlastsTheVanishedOriginOfItsStream(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		f.inflict(vanish, f.start("s", proxy.Request{}).Origin().ID)
		mustDial(t, f.start("s", proxy.Request{}))
	})
}

func TestDialWithoutTimeEjectsNothing(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		t.Helper()
		s := f.start("s", proxy.Request{})
		late := shortContext(t)
		<-late.Done()
		_, err := s.Dial(late)
		requireErr(t, "Dial", err, proxy.ErrUnreachable)
		if ejected := f.router.Ejected(); len(ejected) > 0 {
			t.Errorf("ejected = %v; want none", ejected)
		}
	})
}

func TestEncoderAtACutOffPeerMovesItsStream(t *testing.T) {
	t.Run("it calls", func(t *testing.T) {
		withFleet(t, 1, func(t *testing.T, f *fleet) {
			t.Helper()
			waiting := f.player()
			lost := waiting.Origin().ID
			f.inflict(cutOff, lost)
			encoder := f.start(stream.Name, proxy.Request{Publish: true})
			mustDial(t, encoder)
			time.Sleep(time.Second)
			if encoder.Origin().ID == lost || encoder.Context().Err() != nil || f.stateOf(lost) != lb.Up {
				t.Fatalf("encoder at %s, ended by %v; want it away from %s, which stays up", encoder.Origin().ID, encoder.Context().Err(), lost)
			}
			if waiting.Targets() != nil || waiting.Context().Err() != nil {
				t.Errorf("the player's targets = %v, ended by %v; want it sent after the stream", waiting.Targets(), waiting.Context().Err())
			}
		})
	})
	t.Run("it is on air", func(t *testing.T) {
		withFleet(t, 1, func(t *testing.T, f *fleet) {
			t.Helper()
			encoder := f.publisher()
			lost := encoder.Origin()
			f.inflict(cutOff, lost.ID)
			time.Sleep(10 * time.Second)
			requireErr(t, "Recover", encoder.Recover(t.Context(), lost, proxy.ErrOriginLost), nil)
			time.Sleep(time.Second)
			if encoder.Origin().ID == lost.ID || encoder.Context().Err() != nil {
				t.Errorf("encoder at %s, ended by %v; want it away from %s", encoder.Origin().ID, encoder.Context().Err(), lost.ID)
			}
		})
	})
	t.Run("another one publishes, or it is a player", func(t *testing.T) {
		withFleet(t, 1, func(t *testing.T, f *fleet) {
			t.Helper()
			first := f.publisher()
			own := first.Origin().ID
			f.inflict(cutOff, own)
			for _, r := range []proxy.Request{{Publish: true, Query: "other"}, {}} {
				second := f.start(stream.Name, r)
				_, err := second.Dial(t.Context())
				requireErr(t, "Dial", err, proxy.ErrUnreachable)
				second.End(err)
			}
			if p, _, _ := f.balancer.Lookup(stream); p.Origin != own {
				t.Errorf("the stream is at %s; want it still at %s", p.Origin, own)
			}
		})
	})
}

func TestEncoderThatTheNextOriginRefusesCountsAsCut(t *testing.T) {
	for name, c := range map[string]struct {
		sent  int64
		lasts time.Duration
		end   error
		want  int
	}{
		"refused at once":   {0, 0, proxy.ErrRefused, 1},
		"after its hook":    {1, time.Second, proxy.ErrOriginEnded, 1},
		"kicked much later": {1, 20 * time.Second, proxy.ErrOriginEnded, 0},
		"its show ends":     {1, time.Second, nil, 0},
	} {
		withFleet(t, 1, func(t *testing.T, f *fleet) {
			t.Helper()
			encoder := f.publisher()
			lost := encoder.Origin().ID
			f.inflict(kill, lost)
			requireErr(t, "Recover", encoder.closedByOrigin(), nil)

			encoder.Count(c.sent, 0)
			time.Sleep(c.lasts)
			encoder.End(c.end)

			cuts, _ := f.router.Cuts(lost, time.Hour)
			if clients := outcome.Sum(0, f.outcomes.Failures()); len(cuts) != c.want || clients.Cut != c.want {
				t.Errorf("%s: %d cuts of the origin, and %d in status; want %d", name, len(cuts), clients.Cut, c.want)
			}
		})
	}
}

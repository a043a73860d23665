package routing_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/jobs"
	"srsx/lb/local"
	"srsx/lb/shared"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/show"
	"srsx/proxy/session/routing"
	"srsx/test/kit/routertest"
)

// theatre is a single peer whose streams are guarded.
type theatre struct {
	t      *testing.T
	router *routing.Router
	shows  *show.Register
}

type allGuarded struct{}

func (allGuarded) IsGuarded(lb.Stream) bool { return true }

// newStore returns tables that outlast a peer.
func newStore(t *testing.T) lb.Store {
	t.Helper()

	store := shared.New(shared.Config{Schema: show.Tables()})
	log := local.New(local.Config{Peer: "log", Store: store})
	t.Cleanup(func() { _ = log.Close() })

	return store
}

// openTheatre starts a peer on a store. Without rules for publishing, only the origin checks encoders.
func openTheatre(t *testing.T, store lb.Store, publish ...access.Rule) theatre {
	t.Helper()

	balancer := local.New(local.Config{Peer: "p", TTL: time.Hour, Probe: alwaysUp})
	t.Cleanup(func() {
		time.Sleep(time.Minute) // for the last checks
		_ = balancer.Close()
	})

	origin := routertest.StaticOrigin("x", "x:1935", "")
	origin.Endpoints.SRT = []string{"udp://x:10080"}
	requireErr(t, "Register", balancer.Register(t.Context(), lb.Registration{Origin: origin}), nil)

	peers := group.New("p", "p")
	shows := show.NewRegister(store, allGuarded{}, slog.New(slog.DiscardHandler))
	origins := &fleet{t: t, conns: map[lb.OriginID][]net.Conn{}}
	router := routing.New(balancer, routing.Config{
		Group: peers, Shows: shows, PublisherGrace: grace, CheckInterval: time.Second, Dial: origins.dial,
		Access: access.New(access.Config{Publish: publish, Play: []access.Rule{{Keys: []string{"k"}}}}, access.Peers{}),
	})
	go router.Run(t.Context()) //nolint:errcheck // it returns nil
	synctest.Wait()

	return theatre{t: t, router: router, shows: shows}
}

func (h theatre) publish(query string) (proxy.Session, error) {
	req := request()
	req.Query = query

	return h.router.Open(h.t.Context(), req)
}

// perform connects an encoder, which sends until it is frozen.
func (h theatre) perform(query string) (encoder proxy.Session, freeze func()) {
	encoder, err := h.publish(query)
	requireErr(h.t, "the first encoder", err, nil)

	sending, freeze := context.WithCancel(encoder.Context())
	go func() {
		for jobs.Sleep(sending, 40*time.Millisecond) {
			encoder.Count(1000, 0)
		}
	}()

	return encoder, freeze
}

// fateOf connects an encoder, and says what happens to it.
func (h theatre) fateOf(query string) string {
	before := h.shows.Latest(stream).ID
	_, err := h.publish(query)

	switch {
	case h.shows.Latest(stream).ID != before:
		return "new show"
	case errors.Is(err, proxy.ErrForbidden):
		return "refused"
	case err != nil:
		return err.Error()
	default:
		return "same show"
	}
}

func TestGuardedShowHasOneEncoder(t *testing.T) {
	keys := []access.Rule{{Keys: []string{"anna", "bella"}}}
	states := []string{"sends", "is silent", "is lost", "has stopped"}

	for name, c := range map[string]struct {
		rules []access.Rule
		query string
		want  []string // for each state
	}{
		"the same key":        {keys, "key=anna", []string{"refused", "same show", "same show", "new show"}},
		"the same at an edge": {keys, "key=anna&ice-ufrag=u&ice-pwd=p", []string{"refused", "same show", "same show", "new show"}},
		"another key":         {keys, "key=bella", []string{"refused", "new show", "new show", "new show"}},
		"the same token":      {nil, "key=anna", []string{"refused", "same show", "same show", "new show"}},
		"another token":       {nil, "key=bella", []string{"refused", "refused", "refused", "new show"}},
	} {
		for i, state := range states {
			synctest.Test(t, func(t *testing.T) {
				h := openTheatre(t, newStore(t), c.rules...)
				first, freeze := h.perform("key=anna")
				time.Sleep(time.Minute)

				map[string]func(){
					"sends":       func() {},
					"is silent":   freeze,
					"is lost":     func() { first.End(proxy.ErrPublisherLost) },
					"has stopped": func() { first.End(io.EOF) },
				}[state]()
				time.Sleep(time.Second)

				if got := h.fateOf(c.query); got != c.want[i] {
					t.Errorf("%s, while the first %s: %s; want %s", name, state, got, c.want[i])
				}
			})
		}
	}
}

func TestEncoderThatTakesOverAtOnceBeginsANewShow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := openTheatre(t, newStore(t))
		h.perform("token=anna")
		time.Sleep(5 * time.Second)

		if got := h.fateOf("token=bella"); got != "new show" {
			t.Errorf("the second encoder: %s; want a new show", got)
		}
	})
}

// By RTSP, the password comes after the admission.
func TestLatePasswordTellsEncodersApart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := openTheatre(t, newStore(t))
		showOf := func(login string) show.ID {
			encoder, _ := h.perform("")
			defer encoder.End(proxy.ErrPublisherLost)

			requireErr(t, "AddLogin", encoder.AddLogin(t.Context(), login), nil)
			time.Sleep(time.Minute)

			return h.shows.Latest(stream).ID
		}

		first := showOf("anna:a")
		if showOf("anna:a") != first {
			t.Error("the same password begins a new show")
		}
		if showOf("bella:b") == first {
			t.Error("another password continues the show")
		}
	})
}

func TestWrongPasswordDoesNotOwnAShow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := openTheatre(t, newStore(t))
		stranger, _ := h.perform("token=wrong")
		time.Sleep(2 * time.Second) // MediaMTX takes its time

		performer, _ := h.perform("token=right")
		stranger.End(proxy.ErrRefused)
		time.Sleep(time.Minute)

		performer.End(proxy.ErrPublisherLost)
		if got := h.fateOf("token=right"); got != "same show" {
			t.Errorf("the performer returns: %s; want the same show", got)
		}
	})
}

func TestBreakDoesNotCountFromAMomentAsUnpublished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := openTheatre(t, newStore(t))
		h.shows.SetBreak(time.Minute)
		encoder, _ := h.perform("key=anna")
		time.Sleep(time.Minute)

		h.shows.End(t.Context(), stream)
		time.Sleep(5 * time.Minute)

		encoder.End(io.EOF)
		time.Sleep(30 * time.Second)

		if got := h.fateOf("key=anna"); got != "same show" {
			t.Errorf("the encoder returns within its break: %s", got)
		}
	})
}

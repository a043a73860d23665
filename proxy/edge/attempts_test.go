package edge_test

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/gate/permits"
	"srsx/proxy/origin/kind"
	"srsx/proxy/origin/mediamtx"
)

// lockedSource refuses a pull without a password.
type lockedSource struct{ source }

func (s lockedSource) Open(ctx context.Context, session proxy.Session, req edge.Request) (edge.Feed, error) {
	if req.Query != "user=a&pass=good" && !strings.HasPrefix(req.Query, "token=good") && req.Authorization != "Basic good" {
		return nil, proxy.ErrRefused
	}
	return s.source.Open(ctx, session, req)
}

// startBefore starts an edge in front of an origin with a dialect.
func startBefore(t *testing.T, up *upstream, from edge.Source, dialect kind.Dialect) *edge.Edge {
	t.Helper()
	e := edge.NewEdge(edge.Config{Opener: up, Source: from, Fleet: func() kind.Fleet { return kind.Fleet{Known: dialect} }})
	var running sync.WaitGroup
	running.Go(func() { _ = e.Run(t.Context()) })
	t.Cleanup(running.Wait)

	return e
}

// watchAll starts an edge and joins viewers that stay. It returns their errors.
func watchAll(t *testing.T, up *upstream, from edge.Source, dialect kind.Dialect, viewers ...edge.Request) (errs []error) {
	t.Helper()
	e := startBefore(t, up, from, dialect)
	for _, req := range viewers {
		req.Stream = cam
		w, err := e.Watch(t.Context(), permits.Unguarded(), req)
		if err == nil {
			t.Cleanup(w.Close)
		}
		errs = append(errs, err)
	}
	return errs
}

func TestPullWithALoginServesOnlyThatLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		up := &upstream{alive: true, ends: make(map[string]int)}
		errs := watchAll(t, up, lockedSource{source{up}}, mediamtx.Kind{}.Dialect(kind.Identity{}),
			edge.Request{Query: "user=a&pass=good&t=1"}, edge.Request{Query: "t=2&user=a&pass=good"}, edge.Request{Authorization: "Basic good"},
			edge.Request{}, edge.Request{Query: "user=a&pass=bad"}, edge.Request{Authorization: "Basic bad"})
		if want := []error{nil, nil, nil, proxy.ErrRefused, proxy.ErrRefused, proxy.ErrRefused}; !slices.EqualFunc(errs, want, errors.Is) {
			t.Errorf("viewers got %v; want %v", errs, want)
		}
		if _, pulls := up.count(); pulls != 2 {
			t.Errorf("%d pulls; want one for each good login", pulls)
		}
	})
}

func TestLoginsThatUpstreamDoesNotNeedShareAPull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		up := &upstream{alive: true, ends: make(map[string]int)}
		errs := watchAll(t, up, source{up}, kind.Dialect{}, edge.Request{Query: "user=a&pass=1"}, edge.Request{Authorization: "Bearer b"}, edge.Request{})
		_, pulls := up.count()
		if err := errors.Join(errs...); err != nil || pulls != 1 || up.asked[0].Query != "" {
			t.Errorf("%v, pulls %+v; want one, without a login", err, up.asked)
		}
	})
}

func TestTokenGoesUpstreamWhenTheOriginWantsIt(t *testing.T) {
	for name, c := range map[string]struct {
		authMethod string
		isLocked   bool
		refusal    error // of the viewers without the good token
		pulls      int
	}{
		"at once if the origin says so": {authMethod: "jwt", pulls: 3},
		"after a refusal":               {isLocked: true, refusal: proxy.ErrRefused, pulls: 1},
		"not to an open origin":         {pulls: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			up := &upstream{alive: true, ends: make(map[string]int)}
			var from edge.Source = source{up}
			if c.isLocked {
				from = lockedSource{source{up}}
			}

			errs := watchAll(t, up, from, mediamtx.Kind{}.Dialect(kind.Identity{AuthMethod: c.authMethod}),
				edge.Request{Query: "token=good&t=1"}, edge.Request{Query: "token=bad"}, edge.Request{})

			want := []error{nil, c.refusal, c.refusal}
			if _, pulls := up.count(); pulls != c.pulls || !slices.EqualFunc(errs, want, errors.Is) {
				t.Errorf("%s: viewers got %v by %d pulls; want %v by %d", name, errs, pulls, want, c.pulls)
			}
		})
	}
}

func TestUpstreamChecksTheTokenOfALaterViewerAgain(t *testing.T) {
	for query, want := range map[string]int{"token=good": 1, "user=a&pass=good": 0} {
		synctest.Test(t, func(t *testing.T) {
			up := &upstream{alive: true, ends: make(map[string]int)}
			e := startBefore(t, up, lockedSource{source{up}}, mediamtx.Kind{}.Dialect(kind.Identity{}))

			join := func() (newPulls int) {
				_, before := up.count()

				w, err := e.Watch(t.Context(), permits.Unguarded(), edge.Request{Stream: cam, Query: query})
				if err != nil {
					t.Fatal(err)
				}

				t.Cleanup(w.Close)
				_, after := up.count()

				return after - before
			}

			join()
			time.Sleep(11 * time.Second)

			if pulls := join(); pulls != want {
				t.Errorf("%s: %d new pulls; want %d", query, pulls, want)
			}
		})
	}
}

// hookedSource is SRS with a hook: it accepts each player, and then closes the connection unless the hook admits it.
type hookedSource struct {
	source

	admits func(edge.Request) bool
	delay  time.Duration
}

func (s hookedSource) Open(ctx context.Context, session proxy.Session, req edge.Request) (edge.Feed, error) {
	if s.admits(req) {
		return s.source.Open(ctx, session, req)
	}

	return closingFeed{s.delay}, nil
}

type closingFeed struct{ delay time.Duration }

func (f closingFeed) Next() (edge.Message, error) {
	time.Sleep(f.delay)
	return edge.Message{}, errors.New("closed")
}

func (closingFeed) Close() error { return nil }

func TestWhatUpstreamGivesToOneViewerIsNotShared(t *testing.T) {
	member := netip.MustParseAddrPort("192.0.2.1:1000")
	stranger := edge.Request{Client: netip.MustParseAddrPort("192.0.2.2:1000"), Query: "t=1"}

	for _, guest := range []edge.Request{{Query: "token=paid"}, {Page: "http://shop/paid"}, {Client: member}, {Authorization: "Bearer paid"}} {
		synctest.Test(t, func(t *testing.T) {
			up := &upstream{alive: true, ends: make(map[string]int)}
			admits := func(req edge.Request) bool {
				return req.Client == member || strings.Contains(req.Query+req.Page+req.Authorization, "paid")
			}

			errs := watchAll(t, up, hookedSource{source: source{up}, admits: admits}, kind.Dialect{}, stranger, guest, stranger, edge.Request{}, guest)

			want := []error{proxy.ErrRefused, nil, proxy.ErrRefused, proxy.ErrRefused, nil}
			if _, pulls := up.count(); pulls != 2 || !slices.EqualFunc(errs, want, errors.Is) {
				t.Errorf("%+v: viewers got %v by %d pulls; want %v by one for each guest", guest, errs, pulls, want)
			}
		})
	}
}

// A hook that is slower than the viewer's patience costs the first guest one try.
func TestGuestPlaysBehindASlowHook(t *testing.T) {
	for delay, tries := range map[time.Duration]int{time.Second: 1, 4 * time.Second: 2} {
		synctest.Test(t, func(t *testing.T) {
			up := &upstream{alive: true, ends: make(map[string]int)}
			admits := func(req edge.Request) bool { return req.Query == "token=paid" }
			e := startBefore(t, up, hookedSource{source{up}, admits, delay}, kind.Dialect{})

			for range tries {
				w, err := e.Watch(t.Context(), permits.Unguarded(), edge.Request{Stream: cam, Query: "token=paid"})
				if err != nil {
					t.Fatal(err)
				}

				t.Cleanup(w.Close)
				time.Sleep(delay)
			}

			if _, pulls := up.count(); pulls != 1 {
				t.Errorf("hook of %v: %d pulls with the token after %d tries; want 1", delay, pulls, tries)
			}
		})
	}
}

// MediaMTX refuses a missing stream as it refuses a wrong token.
func TestViewersOfAnOpenStreamShareAPullAfterARefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		up := &upstream{alive: true, ends: make(map[string]int)}

		var isPublished atomic.Bool
		e := startBefore(t, up, hookedSource{source: source{up}, admits: func(edge.Request) bool { return isPublished.Load() }}, kind.Dialect{})

		for i := range 100 {
			w, err := e.Watch(t.Context(), permits.Unguarded(), edge.Request{Stream: cam, Query: "t=" + strconv.Itoa(i)})
			if err == nil {
				t.Cleanup(w.Close)
			}

			isPublished.Store(true)
		}

		if _, pulls := up.count(); pulls > 2 {
			t.Errorf("%d pulls; want one, and that of the first viewer after the refusal", pulls)
		}
	})
}

package discovery_test

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"testing"
	"time"

	"srsx/lb"
)

// withView runs a test at a peer that does not poll.
func withView(t *testing.T, test func(f *fleet, a lb.Origin)) {
	t.Helper()

	run(t, func(f *fleet) {
		f.follows.Store(true)
		a, _ := f.Origin("a")
		test(f, a.Origin)
		time.Sleep(time.Minute) // a request outlives its callers
	})
}

func (f *fleet) requireRequests(want int) {
	f.t.Helper()

	f.with(func() {
		if f.asked["a"] != want {
			f.t.Errorf("the origin got %d requests; want %d", f.asked["a"], want)
		}
	})
}

func TestAllWhoAskShareOneAnswerForASecond(t *testing.T) {
	for name, status := range map[string]int{"a list": http.StatusOK, "an error": http.StatusBadGateway, "no answer": hangs} {
		t.Run(name, func(t *testing.T) {
			withView(t, func(f *fleet, a lb.Origin) {
				f.lists("a", "/live/cam/c1")
				f.with(func() { f.statuses["a"] = status })
				cam := lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"}

				ask := func() {
					listing, err := f.finder.Recent(f.t.Context(), a)
					isListed := listing.Publishers[cam] == "c1"
					if isListed != (status == http.StatusOK) || isListed != (err == nil) {
						f.t.Errorf("Recent = %v, %v", listing.Publishers, err)
					}
				}

				var crowd sync.WaitGroup
				for range 300 {
					crowd.Go(ask)
				}
				crowd.Wait()

				time.Sleep(999 * time.Millisecond)
				ask()
				f.requireRequests(1)

				time.Sleep(2 * time.Millisecond)
				ask()
				f.requireRequests(2)
			})
		})
	}
}

func TestImpatientCallersDoNotRepeatARequest(t *testing.T) {
	withView(t, func(f *fleet, a lb.Origin) {
		f.with(func() { f.statuses["a"] = hangs })

		for range 20 {
			ctx, cancel := context.WithTimeout(f.t.Context(), 100*time.Millisecond)
			_, err := f.finder.Recent(ctx, a)
			cancel()

			if !errors.Is(err, context.DeadlineExceeded) {
				f.t.Errorf("Recent = %v; want the caller's timeout", err)
			}
		}

		f.requireRequests(1)
	})
}

func TestListAsksAgainAndRenewsTheView(t *testing.T) {
	withView(t, func(f *fleet, a lb.Origin) {
		_, _ = f.finder.Recent(f.t.Context(), a)
		f.lists("a", "/live/cam/c1")

		fresh, _ := f.finder.List(f.t.Context(), a)
		recent, _ := f.finder.Recent(f.t.Context(), a)
		if len(fresh.Streams()) != 1 || len(recent.Streams()) != 1 {
			f.t.Errorf("List has %v, and Recent %v; want the new stream in both", fresh.Streams(), recent.Streams())
		}

		f.requireRequests(2)
	})
}

func TestNextRunOfAnOriginHasItsOwnView(t *testing.T) {
	withView(t, func(f *fleet, a lb.Origin) {
		_, _ = f.finder.Recent(f.t.Context(), a)

		a.Incarnation.Service = "next"
		_, _ = f.finder.Recent(f.t.Context(), a)

		f.requireRequests(2)
	})
}

package edge_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"srsx/proxy"
	"srsx/proxy/edge"
)

// lockedSource refuses a pull without a password.
type lockedSource struct{ source }

func (s lockedSource) Open(ctx context.Context, session proxy.Session, req edge.Request) (edge.Feed, error) {
	if req.Query != "user=a&pass=good" && req.Authorization != "Basic good" {
		return nil, proxy.ErrRefused
	}
	return s.source.Open(ctx, session, req)
}

// watchAll starts an edge and joins viewers that stay. It returns their errors.
func watchAll(t *testing.T, up *upstream, from edge.Source, viewers ...edge.Request) (errs []error) {
	t.Helper()
	_, isLocked := from.(lockedSource)
	e := edge.NewEdge(edge.Config{Opener: up, Source: from, HasURLLogins: func() bool { return isLocked }})
	var running sync.WaitGroup
	running.Go(func() { _ = e.Run(t.Context()) })
	t.Cleanup(running.Wait)
	for _, req := range viewers {
		req.Stream = cam
		w, err := e.Watch(t.Context(), proxy.UnguardedPermit(), req)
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
		errs := watchAll(t, up, lockedSource{source{up}},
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
		errs := watchAll(t, up, source{up}, edge.Request{Query: "user=a&pass=1"}, edge.Request{Authorization: "Bearer b"}, edge.Request{})
		_, pulls := up.count()
		if err := errors.Join(errs...); err != nil || pulls != 1 || up.asked[0].Query != "" {
			t.Errorf("%v, pulls %+v; want one, without a login", err, up.asked)
		}
	})
}

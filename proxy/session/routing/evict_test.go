package routing_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/lb/local"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/permits"
	"srsx/proxy/session/routing"
	"srsx/proxy/session/sessions"
	"srsx/test/kit/routertest"
)

// withPeers runs a test with two routers on one balancer. The second asks the first to evict.
func withPeers(t *testing.T, config routing.Config, test func(t *testing.T, first, second *routing.Router)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		balancer := local.New(local.Config{Peer: "p", TTL: time.Hour})
		defer func() { _ = balancer.Close() }()
		err := balancer.Register(t.Context(), lb.Registration{Origin: routertest.StaticOrigin("a", "a:1935", "")})
		if err != nil {
			t.Fatal(err)
		}
		config.PublisherGrace = grace
		first := routing.New(balancer, config)
		config.EvictElsewhere = func(_ context.Context, s lb.Stream, newcomer sessions.Credentials) time.Duration {
			return first.EvictSilent(s, newcomer)
		}
		test(t, first, routing.New(balancer, config))
		time.Sleep(time.Minute)
	})
}

func publishWith(t *testing.T, r *routing.Router, query, login string) proxy.Session {
	t.Helper()
	session, err := r.Open(t.Context(), proxy.Request{Stream: stream, Protocol: lb.RTMP, Publish: true, Query: query, Login: login})
	if err != nil {
		t.Fatal(err)
	}
	return session
}

func TestOnlyAKnownNewcomerReplacesASilentPublisher(t *testing.T) {
	rules := func(r access.Rule) routing.Config {
		return routing.Config{Access: access.New(access.Config{Publish: []access.Rule{r}}, access.Peers{})}
	}
	for name, tc := range map[string]struct {
		config       routing.Config
		query, login string
		replaces     bool
	}{
		"same credentials":  {query: "token=right&key=k", replaces: true},
		"the same by WHIP":  {query: "app=live&stream=cam&key=k&token=right", replaces: true},
		"another token":     {query: "key=k&token=wrong"},
		"no token":          {},
		"another password":  {query: "key=k&token=right", login: "guess"},
		"an open rule":      {config: rules(access.Rule{}), query: "key=k&token=wrong"},
		"a key of the peer": {config: rules(access.Rule{Keys: []string{"k"}}), query: "key=k&token=new", replaces: true},
		"a hook":            {config: routing.Config{Admission: &admission{}}, query: "token=new", replaces: true},
	} {
		for _, place := range []string{"same peer", "other peer"} {
			t.Run(name+", "+place, func(t *testing.T) {
				withPeers(t, tc.config, func(t *testing.T, first, second *routing.Router) {
					t.Helper()
					if place == "same peer" {
						second = first
					}
					silent := publishWith(t, first, "key=k&token=right", "")
					defer silent.End(nil)
					silent.Count(1, 0)
					publishWith(t, second, tc.query, tc.login).End(proxy.ErrRefused)
					if cause := context.Cause(silent.Context()); errors.Is(cause, proxy.ErrReplaced) != tc.replaces {
						t.Errorf("the silent publisher ends with %v", cause)
					}
				})
			})
		}
	}
}

func TestRefusedPublisherDoesNotEndTheGrace(t *testing.T) {
	withPeers(t, routing.Config{}, func(t *testing.T, r, _ *routing.Router) {
		t.Helper()
		publishWith(t, r, "token=right", "").End(proxy.ErrPublisherLost)
		publishWith(t, r, "token=wrong", "").End(proxy.ErrRefused)
		time.Sleep(grace / 2)
		if p, _, _ := r.Balancer().Lookup(stream); !p.Publishing {
			t.Error("the stream has ended before its grace")
		}
	})
}

// A peer that carries only the media of a WebRTC publisher has not seen its token.
func TestUnknownCredentialsDoNotMatchAMissingToken(t *testing.T) {
	withPeers(t, routing.Config{}, func(t *testing.T, r, _ *routing.Router) {
		t.Helper()
		silent, err := r.Open(t.Context(), proxy.Request{Stream: stream, Protocol: lb.RTMP, Publish: true, Permit: permits.Resumed(proxy.Grant{Stream: stream}, true)})
		if err != nil {
			t.Fatal(err)
		}
		defer silent.End(nil)
		silent.Count(1, 0)
		publishWith(t, r, "", "").End(proxy.ErrRefused)
		requireErr(t, "silent publisher", silent.Context().Err(), nil)
	})
}

func TestEncoderDoesNotWaitForAHostThatHasTakenItsOrigin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(liveOrigin("a"), liveOrigin("b"))
		r := run(t, f, routing.Config{DropOrphan: func(ctx context.Context, _ lb.Lease) { <-ctx.Done() }})
		viewer := open(t, r)
		defer viewer.End(nil)

		began := time.Now()
		time.AfterFunc(time.Second, func() { f.setState("a", lb.Down) })
		encoder := publishWith(t, r, "", "")
		defer encoder.End(nil)

		if got := encoder.Origin().ID; got != "b" || time.Since(began) > 1200*time.Millisecond {
			t.Errorf("origin %s after %v; want b, as soon as a is down", got, time.Since(began))
		}
	})
}

func TestEncoderWaitsForASlowProofOfAnOrphan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const placeTimeout = 5 * time.Second

		var isDropped bool
		r := run(t, newFake(liveOrigin("a")), routing.Config{PlaceTimeout: placeTimeout, DropOrphan: func(ctx context.Context, _ lb.Lease) {
			isDropped = jobs.Sleep(ctx, placeTimeout-100*time.Millisecond)
		}})
		viewer := open(t, r)
		defer viewer.End(nil)

		publishWith(t, r, "", "").End(nil)
		if !isDropped {
			t.Error("the encoder went to the origin while it had time left, and the orphan was still there")
		}
	})
}

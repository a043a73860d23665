package local_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/lb/local"
	"srsx/test/kit/routertest"
)

// The viewers that have failed over are at another peer, so this one still counts the publisher at the old origin.
func TestStrandedPublisherGetsItsPlacementBackInANewEpoch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := local.New(local.Config{Peer: "p"})
		t.Cleanup(func() { _ = b.Close() })

		for _, o := range []lb.Origin{routertest.StaticOrigin("a", "10.0.0.1:1935", ""), routertest.StaticOrigin("b", "10.0.0.2:1935", "")} {
			if err := b.Register(t.Context(), lb.Registration{Origin: o}); err != nil {
				t.Fatal(err)
			}
		}

		want := lb.Want{Stream: lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"}, Protocol: lb.RTMP, Publish: true, Movable: true}
		lease, err := b.Acquire(t.Context(), want)
		err = errors.Join(err, b.Displace(t.Context(), lease, want))
		if err != nil {
			t.Fatal(err)
		}

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()

		stranding, _, _ := b.Lookup(want.Stream)
		err = b.Move(ctx, want.Stream, lease.Origin.ID)
		if p, _, _ := b.Lookup(want.Stream); err != nil || p.Origin != lease.Origin.ID || p.Generation == stranding.Generation {
			t.Errorf("the placement is %+v, %v; want it on %s, in a new epoch", p, err, lease.Origin.ID)
		}
	})
}

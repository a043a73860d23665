//go:build full

package redislog_test

import (
	"errors"
	"strings"
	"testing"

	"srsx/cluster/redislog"
	"srsx/cluster/release"
	"srsx/test/kit/redistest"
	"srsx/test/kit/waittest"
)

func joinAsOld(t *testing.T, server redislog.Server) *peer {
	t.Helper()
	c := config(server, "old", nil)
	c.Self = func() redislog.Peer { return redislog.Peer{Name: "old", Version: "v0.6.0"} }

	p := joinWith(t, c)
	p.awaitReady(t)

	return p
}

func TestNewPeerStaysOutOfAnOldFleetUntilItStops(t *testing.T) {
	t.Parallel()
	const peers = "srsx:{test}:peers"
	s := redistest.Start(t)
	server := redislog.At(s.Addr, "", 0)
	old := joinAsOld(t, server)

	_, err := redislog.Open(t.Context(), config(server, "a", nil))
	if !errors.Is(err, release.ErrTooOld) || !strings.Contains(err.Error(), "old (v0.6.0)") {
		t.Fatalf("Open = %v; want a refusal that names the old peer", err)
	}

	lease := s.HGet(t.Context(), peers, "old").Val()
	_ = old.Close()
	s.HSet(t.Context(), peers, "old", lease) // as after kill -9
	join(t, server, "a").awaitReady(t)
}

func TestHotRestartAmongOldPeersGoesOn(t *testing.T) {
	t.Parallel()
	server := redislog.At(redistest.Start(t).Addr, "", 0)
	joinAsOld(t, server)

	c := config(server, "a", nil)
	c.HasTakenOver = true
	a := joinWith(t, c)
	a.awaitReady(t)

	if a.TooOld()["old"] == nil {
		t.Errorf("TooOld = %v; want the old peer", a.TooOld())
	}
}

func TestOldPeerIsNamedAndStopsNobody(t *testing.T) {
	t.Parallel()
	server := redislog.At(redistest.Start(t).Addr, "", 0)
	a := join(t, server, "a")
	a.awaitReady(t)

	joinAsOld(t, server)
	waittest.Eventually(t, "a names it", func() bool { return strings.Contains(a.log.String(), "peer old (v0.6.0)") })

	a.awaitReady(t)
	join(t, server, "b").awaitReady(t)
}

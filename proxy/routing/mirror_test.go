package routing_test

import (
	"errors"
	"testing"

	"srsx/lb/local"
	"srsx/proxy"
	"srsx/proxy/ratelimit"
	"srsx/proxy/routing"
)

func TestMirroredSessionKeepsItsIDAndCountsAgainstLimits(t *testing.T) {
	b := local.New(local.Config{Peer: "p"})
	defer b.Close() //nolint:errcheck // in memory
	register(t, b, "a")
	former, next := routing.New(b, routing.Config{}), routing.New(b, routing.Config{Limits: ratelimit.Limits{Sessions: 1}})
	s := open(t, former)
	defer s.End(nil)
	mirror, err := next.Mirror(former.Running()[0])
	if err != nil {
		t.Fatal(err)
	}
	if got, want := next.Sessions()[0].ID, former.Sessions()[0].ID; got != want {
		t.Errorf("id = %d; want %d", got, want)
	}
	limit := (*proxy.LimitError)(nil)
	if _, err := next.Open(t.Context(), request()); !errors.As(err, &limit) {
		t.Errorf("Open of one more = %v; want the limit of sessions", err)
	}
	mirror.Close()
	open(t, next).End(nil)
}

// HLS viewers reconnect to the new process at once.
func TestViewersOfHLSAreNotCountedTwiceAfterAHotRestart(t *testing.T) {
	b := local.New(local.Config{Peer: "p"})
	defer b.Close() //nolint:errcheck // in memory
	register(t, b, "a")
	former, next := routing.New(b, routing.Config{}), routing.New(b, routing.Config{Limits: ratelimit.Limits{Sessions: 1}})
	viewer := request()
	viewer.Kind, viewer.Publish = "hls", false
	old, err := former.Open(t.Context(), viewer)
	if err != nil {
		t.Fatal(err)
	}
	defer old.End(nil)
	mirror, err := next.Mirror(former.Running()[0])
	if err != nil {
		t.Fatal(err)
	}
	again, err := next.Open(t.Context(), viewer)
	if err != nil {
		t.Fatalf("the viewer does not come back: %v", err)
	}
	defer again.End(nil)
	mirror.Close()
	limit := (*proxy.LimitError)(nil)
	if _, err := next.Open(t.Context(), request()); !errors.As(err, &limit) {
		t.Errorf("Open of one more = %v; want the limit of sessions", err)
	}
}

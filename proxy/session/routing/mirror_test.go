package routing_test

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"srsx/lb"
	"srsx/lb/local"
	"srsx/proxy"
	"srsx/proxy/ratelimit"
	"srsx/proxy/session/routing"
)

func TestMirroredSessionKeepsItsIDAndCountsAgainstLimits(t *testing.T) {
	b := local.New(local.Config{Peer: "p", Probe: alwaysUp})
	defer b.Close() //nolint:errcheck // in memory
	register(t, b, "a")
	former := routing.New(b, routing.Config{})
	next := routing.New(b, routing.Config{Limits: ratelimit.Limits{Sessions: 1}})
	s := open(t, former)
	defer s.End(nil)
	mirror, err := next.Mirror(former.Running()[0], nil)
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

func TestMirrorKeepsWhatTheGateChecksAgain(t *testing.T) {
	b := local.New(local.Config{Peer: "p", Probe: alwaysUp})
	defer b.Close() //nolint:errcheck // in memory
	register(t, b, "a")

	former := routing.New(b, routing.Config{})
	s, err := former.Open(t.Context(), proxy.Request{Stream: stream, Protocol: lb.RTMP, Query: "q", Bearer: "b", Authorization: "a", LacksApp: true})
	requireErr(t, "Open", err, nil)
	defer s.End(nil)

	mirror, err := routing.New(b, routing.Config{}).Mirror(former.Running()[0], nil)
	requireErr(t, "Mirror", err, nil)
	defer mirror.Close()

	if r := mirror.Request; r.Query+r.Bearer+r.Authorization != "qba" || !r.LacksApp {
		t.Errorf("the mirror has %+v", r)
	}
}

// HLS viewers reconnect to the new process at once.
func TestViewersOfHLSAreNotCountedTwiceAfterAHotRestart(t *testing.T) {
	b := local.New(local.Config{Peer: "p", Probe: alwaysUp})
	defer b.Close() //nolint:errcheck // in memory
	register(t, b, "a")
	former := routing.New(b, routing.Config{})
	next := routing.New(b, routing.Config{Limits: ratelimit.Limits{Sessions: 1}})
	viewer := request()
	viewer.Kind = "hls"
	viewer.Publish = false
	old, err := former.Open(t.Context(), viewer)
	if err != nil {
		t.Fatal(err)
	}
	defer old.End(nil)
	mirror, err := next.Mirror(former.Running()[0], nil)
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

// The two processes of a hot restart may be different releases.
func TestRunningKeepsItsJSONFields(t *testing.T) {
	var fields map[string]any
	text, err := json.Marshal(routing.Running{})
	err = errors.Join(err, json.Unmarshal(text, &fields))
	const want = "BytesIn BytesOut Client ID Kind Origin Placement Publish Started Stream"
	if got := strings.Join(slices.Sorted(maps.Keys(fields)), " "); err != nil || got != want {
		t.Errorf("fields = %s, %v; want %s", got, err, want)
	}
}

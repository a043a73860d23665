package admin_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/admin"
	"srsx/proxy/admin/client"
	"srsx/proxy/admin/doctor"
	"srsx/proxy/session/routing"
)

// partitioned is the state of a peer that cannot reach a leader.
type partitioned struct{ admin.Shared }

func (partitioned) Freshness() client.Freshness { return client.Freshness{Applied: 7, Stale: true} }

func TestPartitionedPeerMarksResponsesStale(t *testing.T) {
	var router *routing.Router
	a := start(t, func(c *admin.Config) {
		router = routing.New(c.Balancer, routing.Config{})
		c.Sessions = router
		c.Shared = partitioned{}
	})
	a.call("POST", "/api/v1/srs/register", heartbeat("v", "1", "10.0.0.5", "1935"), "10.0.0.5")
	session, err := router.Open(t.Context(), proxy.Request{Stream: lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"}})
	if err != nil {
		t.Fatal(err)
	}
	defer session.End(nil)
	for _, path := range []string{"origins", "origins/" + string(session.Origin().ID), "placements", "placements/__defaultVhost__/live/cam"} {
		status, body := a.call("GET", "/api/v1/"+path, "", "127.0.0.1")
		data, _ := body["data"].(map[string]any)
		if freshness, _ := data["freshness"].(map[string]any); status != 200 || freshness["stale"] != true {
			t.Errorf("%s = %d %v; want freshness that is stale", path, status, body)
		}
	}
}

func TestFreshnessSurvivesJSON(t *testing.T) {
	var got client.Freshness
	want := client.Freshness{Applied: 7, LastContact: 1500 * time.Millisecond, Stale: true}
	if text, _ := json.Marshal(want); json.Unmarshal(text, &got) != nil || got != want {
		t.Errorf("%s is read as %+v; want %+v", text, got, want)
	}
}

type diskFullError struct{}

func (diskFullError) Error() string  { return "disk full" }
func (diskFullError) Remedy() string { return "free some space" }

type fenced struct{ lb.Balancer }

func (fenced) Decisive() error { return fmt.Errorf("%w: %w", lb.ErrUndecided, diskFullError{}) }

func TestUndecidedPeerGivesCauseAndRemedy(t *testing.T) {
	a := start(t, func(c *admin.Config) {
		c.Balancer = fenced{c.Balancer}
		c.Diagnose = func(context.Context) []doctor.Finding { return nil }
	})
	for _, path := range []string{"doctor", "status/leader", "placements/v/live/cam/explain"} {
		_, body := a.call("GET", "/api/v1/"+path, "", "127.0.0.1")
		if got := fmt.Sprint(body); !strings.Contains(got, "disk full") || !strings.Contains(got, "do:free some space") || strings.Contains(got, "heartbeat") {
			t.Errorf("%s = %s; want only the cause and the remedy", path, got)
		}
	}
}

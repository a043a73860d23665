package admin_test

import (
	"testing"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/admin"
	"srsx/proxy/routing"
)

// partitioned is the state of a peer that cannot reach a leader.
type partitioned struct{ admin.Shared }

func (partitioned) Freshness() admin.Freshness { return admin.Freshness{Applied: 7, Stale: true} }

func TestPartitionedPeerMarksResponsesStale(t *testing.T) {
	var router *routing.Router
	a := start(t, func(c *admin.Config) {
		router = routing.New(c.Balancer, routing.Config{})
		c.Sessions, c.Shared = router, partitioned{}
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

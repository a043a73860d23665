package admin_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/proxy"
	"srsx/proxy/admin"
	"srsx/proxy/admin/doctor"
	"srsx/proxy/admin/peers"
	"srsx/proxy/session/routing"
	"srsx/proxy/session/sessions"
	"srsx/test/kit/grouptest"
)

// twoPeers sets up p and q with one session of live/cam each. A third peer, r, never answers.
func twoPeers(t *testing.T) (p api, byPeer map[string]proxy.Session) {
	t.Helper()
	routers := make(map[string]*routing.Router)
	p = start(t, func(c *admin.Config) {
		routers["p"] = routing.New(c.Balancer, routing.Config{})
		routers["q"] = routing.New(c.Balancer, routing.Config{})
		c.Node = "p"
		c.Sessions = routers["p"]
		c.Group = grouptest.With("p", map[string]grouptest.Peer{"r": grouptest.Silent, "q": peerWith("q", routers["q"])})
	})
	p.call("POST", "/api/v1/srs/register", heartbeat("v", "1", "10.0.0.5", "1935"), "10.0.0.5")
	byPeer = make(map[string]proxy.Session)
	for name, router := range routers {
		s, err := router.Open(t.Context(), proxy.Request{Stream: lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"}, Kind: "flv"})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { s.End(nil) })
		s.Count(0, 1000)
		byPeer[name] = s
	}
	return p, byPeer
}

func TestAnyPeerAnswersForTheSessionsOfAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // the fake clock makes the rates exact
		p, _ := twoPeers(t)
		_, body := p.call("GET", "/api/v1/traffic", "", "127.0.0.1")
		want := "map[peers:[map[in:0 name:p out:1000 sessions:1] map[in:0 name:q out:1000 sessions:1]] silent:[r] " +
			"streams:[map[display:live/cam in:0 out:2000 peers:[p q] sessions:2 stream:__defaultVhost__/live/cam]] unlisted:0]"
		if got := fmt.Sprint(body["data"]); got != want {
			t.Errorf("traffic = %s; want %s", got, want)
		}
		for query, want := range map[string]int{"": 2, "?stream=live/cam": 2, "?stream=live/other": 0} {
			_, body = p.call("GET", "/api/v1/sessions"+query, "", "127.0.0.1")
			if got := strings.Count(fmt.Sprint(body["data"]), "kind:flv"); got != want {
				t.Errorf("sessions%s = %v; want %d", query, body["data"], want)
			}
		}
	})
}

// Otherwise a stream on other peers would look unused.
func TestPlacementsCountTheSessionsOfAllPeers(t *testing.T) {
	p, _ := twoPeers(t)
	for _, path := range []string{
		"?prefix=live/c", "?prefix=__defaultVhost__/live", "/__defaultVhost__/live/cam", "/__defaultVhost__/live/cam/explain",
	} {
		_, body := p.call("GET", "/api/v1/placements"+path, "", "127.0.0.1")
		if got := fmt.Sprint(body["data"]); !strings.Contains(got, "sessions:2") {
			t.Errorf("placements%s = %s; want the sessions of p and q", path, got)
		}
	}
}

func TestKickFindsTheSessionOnAnyPeer(t *testing.T) {
	p, byPeer := twoPeers(t)
	ids := make(map[string]string) // by peer
	_, body := p.call("GET", "/api/v1/sessions", "", "127.0.0.1")
	var listed struct {
		Data struct{ Sessions []struct{ ID, Peer string } }
	}
	text, err := json.Marshal(body)
	err = errors.Join(err, json.Unmarshal(text, &listed))
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range listed.Data.Sessions {
		ids[s.Peer] = s.ID
	}
	kick := func(query string, want int) {
		t.Helper()
		if status, _ := p.call("DELETE", "/api/v1/sessions/"+query, "", "127.0.0.1"); status != want {
			t.Errorf("kick of %s = %d; want %d", query, status, want)
		}
	}
	kick(ids["q"]+"?peer=p", 404)
	kick(ids["q"]+"?peer=r", 404) // silent
	kick(ids["q"], 200)
	if byPeer["q"].Context().Err() == nil || byPeer["p"].Context().Err() != nil {
		t.Error("the session that ended is not the one at q")
	}
	kick(ids["p"]+"?peer=p", 200)
	_, body = p.call("DELETE", "/api/v1/sessions/"+ids["q"]+"0", "", "127.0.0.1")
	if refusal := fmt.Sprint(body["error"]); !strings.HasSuffix(refusal, "no answer from r") {
		t.Errorf("kick of a session that r may have = %s; want it to say so", refusal)
	}
}

// busyRouter reports more streams than a peer lists.
type busyRouter struct{ *routing.Router }

func (busyRouter) Traffic() []sessions.StreamTraffic {
	return slices.Repeat([]sessions.StreamTraffic{{Stream: lb.Stream{VHost: "v", App: "a", Name: "s"}, Sessions: 1}}, 50_003)
}

func TestTrafficSaysHowManyStreamsItLeavesOut(t *testing.T) {
	a := start(t, func(c *admin.Config) { c.Sessions = busyRouter{routing.New(c.Balancer, routing.Config{})} })
	_, body := a.call("GET", "/api/v1/traffic", "", "127.0.0.1")
	if got, _ := body["data"].(map[string]any); got["unlisted"] != 3.0 {
		t.Errorf("unlisted = %v; want 3", got["unlisted"])
	}
}

type withoutMajority struct{ lb.Balancer }

func (withoutMajority) Decisive() error { return fmt.Errorf("%w: no majority", lb.ErrUndecided) }

func TestDoctorNamesTheOutageOfAnotherPeer(t *testing.T) {
	groups := grouptest.Mesh("p", "q")
	start(t, func(c *admin.Config) {
		c.Node = "q"
		c.Group = groups[1]
		c.Balancer = withoutMajority{c.Balancer}
	})
	p := start(t, func(c *admin.Config) {
		c.Diagnose = func(context.Context) []doctor.Finding { return nil }
		c.Group = groups[0]
	})

	p.awaitAnswer(t, "GET", "/api/v1/doctor", "", "do:run srsx doctor at q level:warn what:places no new stream: no majority")
}

// peerWith returns a peer that answers from a table of sessions.
func peerWith(name string, table peers.Table) grouptest.Peer {
	g := group.New(name, name)
	peers.New(g, peers.Own{Table: table, Problems: func() peers.Problems { return peers.Problems{} }})

	return g.Answer
}

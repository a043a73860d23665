package admin_test

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"srsx/proxy/sessions"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/admin"
	"srsx/proxy/routing"
)

// twoPeers sets up p and q with one session of live/cam each. A third peer, r, never answers.
func twoPeers(t *testing.T) (p api, byPeer map[string]proxy.Session) {
	t.Helper()
	routers := make(map[string]*routing.Router)
	p = start(t, func(c *admin.Config) {
		routers["p"] = routing.New(c.Balancer, routing.Config{})
		routers["q"] = routing.New(c.Balancer, routing.Config{})
		c.Node, c.Sessions = "p", routers["p"]
		c.AskPeers = func(_ context.Context, question []byte) iter.Seq2[string, []byte] {
			return func(yield func(string, []byte) bool) {
				_ = yield("r", nil) && yield("q", admin.AnswerPeer("q", routers["q"], question))
			}
		}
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
			"streams:[map[in:0 out:2000 sessions:2 stream:__defaultVhost__/live/cam]] unlisted:0]"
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
	if err = errors.Join(err, json.Unmarshal(text, &listed)); err != nil {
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

func TestPeerEventsAreSentLiveAndAsRecent(t *testing.T) {
	var leader atomic.Pointer[string]
	first, second := "a", "b"
	leader.Store(&first)
	a := start(t, func(c *admin.Config) {
		c.Leader = func() string { return *leader.Load() }
		c.States = func() map[string]string {
			if *leader.Load() == first {
				return map[string]string{"a": "alive", "b": "alive", "gone": "alive"}
			}
			return map[string]string{"a": "failed", "b": "alive", "new": "alive"}
		}
	})
	a.runInBackground(t)
	server := httptest.NewServer(a)
	defer server.Close()
	// read returns the events until one that has want in it.
	read := func(want string, then func()) (all string) {
		t.Helper()
		found := readEvents(t, http.DefaultClient, server, func(line string) bool {
			all += line
			if strings.Contains(line, `"kind":"leader","peer":"a"`) {
				then()
			}
			return strings.Contains(line, want)
		})
		if !found {
			t.Fatalf("events end before %s: %s", want, all)
		}
		return all
	}
	const last = `"kind":"peer-left","peer":"gone"`
	live := read(last, func() { leader.Store(&second) })
	past := read(last, func() {})
	for _, want := range []string{`"kind":"leader","peer":"a"`, `"kind":"leader","peer":"b"`, `"kind":"peer-failed","peer":"a"`, `"kind":"peer-alive","peer":"new"`} {
		if !strings.Contains(live, want) || !strings.Contains(past, want) {
			t.Errorf("%s is not in both the events of now: %s\nand those of the past: %s", want, live, past)
		}
	}
	if strings.Contains(past, `"kind":"peer-alive","peer":"b"`) {
		t.Errorf("recent events = %s; want none of a peer that was there", past)
	}
}

// readEvents reads recent and live events until last returns true, and reports whether it did.
func readEvents(t *testing.T, client *http.Client, server *httptest.Server, last func(line string) bool) bool {
	t.Helper()
	response, err := client.Get(server.URL + "/api/v1/events?recent")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	for lines := bufio.NewScanner(response.Body); lines.Scan(); {
		if last(lines.Text()) {
			return true
		}
	}
	return false
}

// A hot restart waits for the old process to finish its responses.
func TestEventStreamsEndOnHotRestart(t *testing.T) {
	a := start(t, nil)
	a.runInBackground(t)
	server := httptest.NewServer(a)
	defer server.Close()
	client := &http.Client{Timeout: 30 * time.Second}
	for _, when := range []string{"a current subscriber", "a later subscriber"} {
		if readEvents(t, client, server, func(line string) bool {
			if line == ": live" {
				a.GiveWay()
			}
			return strings.HasPrefix(line, ": quiet")
		}) {
			t.Errorf("%s is not disconnected", when)
		}
	}
}

// An event during the subscription is either recent or live, never both or neither.
func TestEachEventComesOnce(t *testing.T) {
	const rounds, each = 100, 20
	a := start(t, nil)
	a.runInBackground(t)
	server := httptest.NewServer(a)
	defer server.Close()
	client := &http.Client{Timeout: 30 * time.Second} // fails the test if an event is missing
	follow := func(until string) (origins []int) {
		t.Helper()
		found := readEvents(t, client, server, func(line string) bool {
			var event struct{ Kind, Origin string }
			text, _ := strings.CutPrefix(line, "data: ")
			if json.Unmarshal([]byte(text), &event) == nil && event.Kind == string(lb.OriginUp) {
				n, _ := strconv.Atoi(event.Origin)
				origins = append(origins, n)
			}
			return strings.Contains(text, until)
		})
		if !found {
			t.Fatalf("no event has %s: origins %v came up", until, origins)
		}
		return origins
	}
	follow(`"kind":"leader"`) // Run has subscribed by now
	var working sync.WaitGroup
	defer working.Wait()
	for round := range rounds {
		working.Go(func() {
			for i := range each {
				id := lb.OriginID(strconv.Itoa(round*each + i))
				o := lb.Origin{ID: id, IP: "10.0.0.5", Incarnation: lb.Incarnation{Server: string(id)}, Endpoints: lb.Endpoints{RTMP: []string{"10.0.0.5:1935"}}}
				if err := errors.Join(a.balancer.Register(t.Context(), lb.Registration{Origin: o}), a.balancer.Remove(t.Context(), id)); err != nil {
					t.Errorf("origin %s: %v", id, err)
				}
			}
		})
		origins := follow(fmt.Sprintf(`"origin-removed","origin":"%d"`, round*each+each-1))
		for i, n := range origins {
			if n != origins[0]+i {
				t.Fatalf("origins came up as %v; want each once, in order", origins)
			}
		}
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

package admin_test

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/proxy/admin"
	"srsx/proxy/admin/client"
	"srsx/test/kit/waittest"
)

func TestEventsReachTheClientLive(t *testing.T) {
	t.Parallel()
	a := start(t, nil)
	a.runInBackground(t)
	server := httptest.NewServer(a)
	defer server.Close()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	seen := make(chan struct{}, 1)
	done := make(chan error, 1)
	go func() {
		done <- client.New(server.URL, "", nil).Events(ctx, func(event []byte) error {
			if strings.Contains(string(event), `"kind":"origin-up"`) { // skip leader events
				select {
				case seen <- struct{}{}:
				default:
				}
			}
			return nil
		})
	}()
	n := 0
	waittest.Eventually(t, "an origin-up event", func() bool { // repeat until the client has subscribed
		n++
		a.call("POST", "/api/v1/srs/register", heartbeat(fmt.Sprint("vid-", n), "1", "10.0.0.5", "1935"), "10.0.0.5")
		return len(seen) > 0
	})
	cancel()
	if err := <-done; err != nil {
		t.Errorf("Events = %v; want nil after cancel", err)
	}
}

func TestPeerEventsAreSentLiveAndAsRecent(t *testing.T) {
	t.Parallel()
	var leader atomic.Pointer[string]
	first := "a"
	second := "b"
	leader.Store(&first)
	a := start(t, func(c *admin.Config) {
		c.Leader = func() string { return *leader.Load() }
		c.Group = group.New("b", "b")
		c.Group.Connect(group.Backend{Known: func() []group.Member {
			if *leader.Load() == first {
				return []group.Member{{Name: "a", State: group.Alive}, c.Group.Self(), {Name: "gone", State: group.Alive}}
			}
			return []group.Member{{Name: "a", State: group.Failed}, c.Group.Self(), {Name: "new", State: group.Alive}}
		}})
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
func readEvents(t *testing.T, browser *http.Client, server *httptest.Server, last func(line string) bool) bool {
	t.Helper()
	response, err := browser.Get(server.URL + "/api/v1/events?recent")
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
	t.Parallel()
	a := start(t, nil)
	a.runInBackground(t)
	server := httptest.NewServer(a)
	defer server.Close()
	browser := &http.Client{Timeout: 30 * time.Second}
	for _, when := range []string{"a current subscriber", "a later subscriber"} {
		if readEvents(t, browser, server, func(line string) bool {
			if line == ": live" {
				a.CloseEventStreams()
			}
			return strings.HasPrefix(line, ": quiet")
		}) {
			t.Errorf("%s is not disconnected", when)
		}
	}
}

// An event during the subscription is either recent or live, never both or neither.
func TestEachEventComesOnce(t *testing.T) {
	t.Parallel()
	const rounds, each = 100, 20
	a := start(t, nil)
	a.runInBackground(t)
	server := httptest.NewServer(a)
	defer server.Close()
	browser := &http.Client{Timeout: 30 * time.Second} // fails the test if an event is missing
	follow := func(until string) (origins []int) {
		t.Helper()
		found := readEvents(t, browser, server, func(line string) bool {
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

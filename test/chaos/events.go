//go:build linux

package chaos

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/netns"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

const (
	edgeToken       = "token-of-the-edges-in-the-soak"
	edgeTokenConfig = "tokens: [{name: rented, role: edge, token: " + edgeToken + "}]\n"

	keyLifetime = "10s" // outlasts one attempt to connect
)

// events are live events, one after the other. Each has its own keys, channel and edges, and an origin is
// drained while it runs. All names are new each time, so that an entry which is never deleted adds up.
//
// The methods that take a testing.TB must run on the test's goroutine.
type events struct {
	fleet                  *Fleet
	memberHost, rentedHost *netns.Host
	lasting                *peertest.Peer // an edge with a token that serves all events

	count int      // begun so far
	locks []object // those that keys have left, as requests to open them
}

// object is the JSON body of a request.
type object = map[string]any

func newEvents(tb testing.TB, f *Fleet) *events {
	tb.Helper()

	f.rebalanced.Store(true) // by the drains
	e := &events{fleet: f, memberHost: f.lan.Host(tb), rentedHost: f.lan.Host(tb)}
	e.lasting = e.startRented(tb, f.lan.Host(tb), "edge")

	return e
}

// run runs one event.
func (e *events) run(t *testing.T) {
	e.count++
	camera := fmt.Sprint("camera", e.count)
	show := fmt.Sprint("show", e.count)
	home := e.home()

	member := e.startEdge(t, e.memberHost, fmt.Sprint("member", e.count), "-non-voter", "-retry-join", seeds)
	rented := e.startRented(t, e.rentedHost, fmt.Sprint("rented", e.count))

	stopCamera := inBackground(t, func(ctx context.Context) { e.publish(ctx, home, camera) })
	e.configure(t, fmt.Sprintf("channels: [{name: %[1]s/%[2]s, inputs: [%[1]s/cam0, %[1]s/%[3]s]}]", mediaApp, show, camera))
	e.request(t, http.MethodPut, "channels/__defaultVhost__/"+mediaApp+"/"+show+"/input", object{"input": mediaApp + "/" + camera})

	var viewers []*keyedViewer
	for _, edge := range []*peertest.Peer{member, rented, e.lasting} {
		v := &keyedViewer{fleet: e.fleet, home: home, edge: edge, stream: show, source: camera}
		v.leave = inBackground(t, v.run)
		viewers = append(viewers, v)
	}
	awaitFrames(t, viewers)

	e.drain(t, e.fleet.media[e.count%len(e.fleet.media)].Server())
	awaitFrames(t, viewers)

	// The edges go while they have viewers.
	rented.Kill()
	leaveCluster(t, member)
	for _, v := range viewers {
		v.leave()
	}

	e.configure(t, "channels: []")
	stopCamera()

	e.openLocks(t.Context())
	e.locks = append(e.locks, object{"stream": mediaApp + "/" + camera}, object{"stream": mediaApp + "/" + show, "play": true})
}

// finish checks that the events have left no row in the agreed state, except for the last versions of the
// configuration, the fleet's id, the list of vhosts, the shows, which expire after a day, and the opened locks, which
// keep the recordings of their streams closed.
func (e *events) finish(tb testing.TB, c *clients) {
	tb.Helper()

	e.lasting.Kill()

	var left []string
	isClean := waittest.Poll(2*waitTimeout, func() bool {
		pause(tb, time.Second)
		e.openLocks(tb.Context())

		// An edge that has left can be the last holder of a show. Its rows then stay as long as the orphaned placement.
		state := e.fleet.fetchState(tb, 0)
		e.fleet.playOrphans(tb, c, state)

		left = nil
		for row := range state.Tables().All() {
			if !slices.Contains([]string{"config", "fleet", "key-vhost", "shows", "opened-locks"}, row.Table) {
				left = append(left, row.Table+": "+row.Key)
			}
		}

		return len(left) == 0
	})
	if !isClean {
		e.fleet.violated("the events have left rows in the agreed state: %q", left)
	}
}

// home returns the peer that gets the operator's requests during this event.
func (e *events) home() *peertest.Peer { return e.fleet.peer(e.count % fleetSize) }

func (e *events) startEdge(tb testing.TB, host *netns.Host, name string, flags ...string) *peertest.Peer {
	tb.Helper()

	return peertest.Start(tb, peertest.Options{
		Binary: e.fleet.binary, Node: name, Host: host, NotReady: true,
		Flags: append(flags, "-role", "edge", "-public-host", host.IP()),
		Env:   append([]string{"PROXY_GRACE_QUIT_TIMEOUT=1s"}, e.fleet.cluster.Env...),
	})
}

// startRented starts an edge outside the cluster.
func (e *events) startRented(tb testing.TB, host *netns.Host, name string) *peertest.Peer {
	tb.Helper()

	return e.startEdge(tb, host, name, "-upstream", seeds, "-upstream-token", edgeToken)
}

func leaveCluster(tb testing.TB, p *peertest.Peer) {
	tb.Helper()

	retry(tb, p.Node+" leaves", func() error {
		if exited(p) { // the answer was lost
			return nil
		}

		return call(tb.Context(), p, http.MethodPost, "cluster/leave", object{}, nil)
	})
	p.Code(tb, waitTimeout)
}

// publish sends a stream until ctx ends, with a new key for each connection.
func (e *events) publish(ctx context.Context, at *peertest.Peer, stream string) {
	pattern := mediatest.NewPattern(stream)
	for ctx.Err() == nil {
		if secret, err := createKey(ctx, at, object{"stream": mediaApp + "/" + stream}); err == nil {
			camera := encoder{name: secret}
			camera.publish(ctx, mediatest.Target{Addr: at.RTMP, From: e.fleet.clientHost, App: mediaApp}, pattern)
		}

		wait(ctx, time.Second)
	}
}

// createKey creates a key that expires soon.
func createKey(ctx context.Context, at *peertest.Peer, request object) (secret string, err error) {
	request["for"] = keyLifetime

	var key struct{ Secret string }
	err = call(ctx, at, http.MethodPost, "keys", request, &key)

	return key.Secret, err
}

// openLocks opens the locks whose keys have expired and are removed. The cluster refuses the others.
func (e *events) openLocks(ctx context.Context) {
	e.locks = slices.DeleteFunc(e.locks, func(lock object) bool {
		return call(ctx, e.home(), http.MethodPost, "locks/open", lock, nil) == nil
	})
}

// configure replaces the shared configuration.
func (e *events) configure(tb testing.TB, text string) {
	tb.Helper()

	retry(tb, "apply "+text, func() error {
		var history struct{ Versions []struct{ Version int } }
		if err := call(tb.Context(), e.home(), http.MethodGet, "config/versions", nil, &history); err != nil {
			return err
		}

		base := 0
		if len(history.Versions) > 0 {
			base = history.Versions[0].Version
		}

		return call(tb.Context(), e.home(), http.MethodPut, "config", object{"base": base, "text": text}, nil)
	})
}

// drain empties an origin, and makes it ready again.
func (e *events) drain(tb testing.TB, id string) {
	tb.Helper()

	e.request(tb, http.MethodPut, "origins/"+id+"/drain", object{})
	retry(tb, id+" is empty", func() error {
		if o := e.home().Origins(tb)[id]; o.Streams > 0 {
			_, streams, _ := e.home().Try(tb.Context(), http.MethodGet, "/api/v1/placements?origin="+id, nil)
			return fmt.Errorf("it is %s with %d streams: %s", o.State, o.Streams, streams)
		}

		return nil
	})
	e.request(tb, http.MethodPut, "origins/"+id+"/ready", object{})
}

// request repeats an operator's request until the cluster accepts it.
func (e *events) request(tb testing.TB, method, route string, body object) {
	tb.Helper()

	retry(tb, method+" "+route, func() error { return call(tb.Context(), e.home(), method, route, body, nil) })
}

// retry ends the test with the last error unless try succeeds within waitTimeout.
func retry(tb testing.TB, what string, try func() error) {
	tb.Helper()

	var err error
	succeeded := waittest.Poll(waitTimeout, func() bool {
		err = try()
		if err != nil {
			pause(tb, reconnectAfter)
		}

		return err == nil
	})
	if !succeeded {
		tb.Fatalf("not within %v: %s: %v", waitTimeout, what, err)
	}
}

// call sends one request to the system API, and decodes the data of the response. body and into may be nil.
func call(ctx context.Context, p *peertest.Peer, method, route string, body, into any) error {
	status, answer, err := p.Try(ctx, method, "/api/v1/"+route, body)
	if err != nil {
		return err
	}
	if status >= http.StatusMultipleChoices {
		return fmt.Errorf("status %d: %s", status, answer)
	}

	return json.Unmarshal(answer, &struct{ Data any }{into})
}

package agent_test

import (
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

// roomCache is 1MB, the -edge-cache of all peers that have one.
const roomCache = 1 << 20

type room struct {
	t      *testing.T
	random *rand.Rand

	proxy   *agenttest.Peer
	front   *agenttest.Peer // that guests ask: the proxy, or an edge with a token
	origins []*showOrigin
	edges   int  // started so far
	isRelay bool // the origin sees each guest

	hasHook bool     // in place of stream keys
	isOpen  bool     // to all, at the end
	keys    []string // all stream keys
	revoked sync.Map // the tokens that the hook refuses

	encoder    *agenttest.Publisher // nil between shows
	show       int
	hasChanged bool // an origin has gone away since the show began
	hasMoved   bool
	guests     []*guest
	faults     []string
	extraWait  time.Duration // for each answer
	extraFiles int           // that awaitDASH has written
}

// openRoom takes the peers and the guard in turn, so that six seeds have each pair.
func openRoom(t *testing.T, seed int) *room {
	t.Helper()
	r := &room{t: t, random: rand.New(rand.NewPCG(uint64(seed), 0)), hasHook: seed%2 == 1}
	layout := []string{"proxy", "cache", "edge"}[seed%3]

	options := agenttest.Options{Flags: []string{"-trusted", "127.0.0.1", "-publisher-grace", "0"}}
	if layout == "cache" {
		options.Flags = append(options.Flags, "-edge-cache", "1MB")
	}
	if r.hasHook {
		hook := httptest.NewServer(http.HandlerFunc(r.decide))
		t.Cleanup(hook.Close)
		options.Config = fmt.Sprintf("hooks: {on_play: [%q]}", hook.URL)
	}

	r.proxy = agenttest.Start(t, options)
	r.front = r.proxy
	r.isRelay = layout == "proxy"

	hasContexts := r.random.IntN(2) == 0
	for range 2 {
		o := &showOrigin{hasContexts: hasContexts, files: make(map[string]int)}
		o.Origin = r.proxy.StartOrigin(t, origintest.Config{Script: origintest.Script{HTTP: o.answer}})
		r.origins = append(r.origins, o)
	}

	if !r.hasHook { // so the first show has no identity, as after an upgrade
		r.encoder = r.proxy.Publish(t, "room")
	}

	r.invite() // the first key locks the room
	if layout == "edge" {
		r.startEdge()
	}

	return r
}

// decide is the hook on_play.
func (r *room) decide(w http.ResponseWriter, call *http.Request) {
	var body struct{ Param string }
	_ = json.NewDecoder(call.Body).Decode(&body)

	query, _ := url.ParseQuery(strings.TrimPrefix(body.Param, "?"))
	_, isRevoked := r.revoked.Load(query.Get("key"))
	if isRevoked || !query.Has("key") {
		w.WriteHeader(http.StatusForbidden)
	}

	_, _ = io.WriteString(w, "0")
}

func (r *room) drawEvents(count int) {
	events := []func(){r.watch, r.watch, r.useOldLinks, r.useOldLinks, r.guessNames, r.revokeOne, r.tryAsOutsider, func() { r.play(r.invite()) }}
	if r.encoder != nil {
		events = append(events, r.write, r.move, r.restartOrigin, r.failOriginsGuard, r.failOriginsGuard)
	}
	if r.edges > 0 {
		events = append(events, r.startEdge)
	}

	for range count {
		events[r.random.IntN(len(events))]()

		if used := r.front.Metric(r.t, "srsx_hls_cache_bytes"); !r.isRelay && used > roomCache {
			r.t.Fatalf("the cache has %v bytes", used)
		}
	}
}

// beginShow ends with a new guest that gets the show, so that refusing all guests does not pass the test.
func (r *room) beginShow() {
	r.show++
	r.hasChanged = false
	r.t.Logf("show %d begins", r.show)

	if r.encoder == nil {
		r.encoder = r.proxy.Publish(r.t, "room")
	}

	newcomer := r.invite()
	r.play(newcomer)

	r.write()
	waittest.Eventually(r.t, "a new guest gets the show", func() bool {
		hasShow := r.play(newcomer)
		if !hasShow { // an origin that starts again may look like one that has not written yet
			r.primary().write(r.show, false)
			r.extraWait += time.Second / 3 // the machine may be slow
		}

		return hasShow
	})
	r.extraWait = 0

	first := "/live/" + r.primary().firstSegment() + "?"
	if !slices.ContainsFunc(newcomer.links, func(link string) bool { return strings.HasPrefix(link, first) }) {
		r.report("a show loses its start", fmt.Sprintf("%s is not among %v", first, newcomer.links))
	}

	r.useOldLinks()
	r.guessNames()
	r.watch()
}

func (r *room) endShow() {
	r.t.Logf("show %d ends", r.show)
	r.primary().stop()
	r.watch()

	first := "/live/" + r.primary().firstSegment() + "?key="
	last := r.guests[len(r.guests)-1]
	r.follow(last, first+last.key) // a cache may keep it for a moment

	r.encoder.Stop()
	r.encoder = nil
	waittest.Eventually(r.t, "the show's end", func() bool { return !r.placement().Publishing })

	late := r.invite()
	r.follow(late, first+late.key)
	r.play(late)
	r.guessNames()
	r.guests = r.guests[:len(r.guests)-1] // each guest makes the test longer
	r.revokeOne()
}

func (r *room) placement() agenttest.Placement {
	return r.proxy.Placements(r.t)["__defaultVhost__/live/room"]
}

func (r *room) primary() (primary *showOrigin) {
	waittest.Eventually(r.t, "an origin has the encoder", func() bool {
		placement := r.placement()
		at := slices.IndexFunc(r.origins, func(o *showOrigin) bool { return o.Server() == placement.Origin && o.Streams() > 0 })
		if at >= 0 {
			primary = r.origins[at]
		}

		return at >= 0 && placement.Publishing
	})

	return primary
}

func (r *room) write() {
	startsAgain := r.random.IntN(2) == 0
	r.t.Logf("the origin writes; it may start again: %v", startsAgain)

	o := r.primary()
	for range 3 { // at once, as from an encoder with a backlog
		o.write(r.show, startsAgain)
	}
}

func (r *room) move() {
	if r.hasMoved { // each takes seconds
		return
	}

	from := r.primary()
	to := r.origins[1-slices.Index(r.origins, from)]
	r.t.Logf("the stream moves to %s", to.Server())

	r.hasChanged = true
	r.hasMoved = true
	runWithNotes(r.t, r.proxy, "placement", "move", "live/room", "-to", to.Server())
	r.watch()

	from.stop()
	r.write()
	waittest.Eventually(r.t, "the move's end", func() bool { return from.Streams() == 0 })
}

func (r *room) restartOrigin() {
	if r.hasChanged { // many failures would make the stream a suspect
		return
	}

	o := r.primary()
	r.t.Logf("%s restarts", o.Server())

	r.hasChanged = true
	o.stop()
	o.Kill()
	waittest.Eventually(r.t, "the origin is down", func() bool { return r.proxy.State(r.t, o.Server()) == "down" })

	r.useOldLinks()
	r.write()

	o.Restart(r.t)
	waittest.Eventually(r.t, "the origin is up", func() bool { return r.proxy.State(r.t, o.Server()) == "up" })
}

// startEdge starts one that knows nothing but the key of the links, as after a restart.
func (r *room) startEdge() {
	r.t.Logf("an edge starts")

	dir := r.t.TempDir()
	err := os.WriteFile(filepath.Join(dir, "hls-hint.key"), make([]byte, 32), 0o600)
	if err != nil {
		r.t.Fatal(err)
	}

	r.edges++
	r.front, _ = addEdge(r.t, r.proxy, fmt.Sprint("edge", r.edges), "-trusted", "127.0.0.1", "-edge-cache", "1MB", "-data-dir", dir)
	waittest.Eventually(r.t, "the edge is linked", func() bool { return len(r.front.Logged("linked to upstream")) > 0 })
}

// failOriginsGuard lets a living origin fail all requests, or lose its segments.
func (r *room) failOriginsGuard() {
	status := []int{0, http.StatusNotFound, http.StatusInternalServerError, http.StatusBadGateway}[r.random.IntN(4)]
	r.t.Logf("the origin fails with %d", status)
	r.watch()

	o := r.primary()
	o.refuseAll(status)
	if status == 0 {
		o.deleteSegments()
	}

	r.tryAsOutsider()
	r.watch()
	o.refuseAll(0)
}

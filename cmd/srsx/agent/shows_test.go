package agent_test

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

var showSeeds = flag.Int("show-seeds", 6, "number of seeds for TestNoViewerGetsAnotherShow")

// TestNoViewerGetsAnotherShow draws what happens in a room with one private show after another. Guests keep every
// link that they get, and use it again at any time. They also guess names.
func TestNoViewerGetsAnotherShow(t *testing.T) {
	t.Parallel()

	var seeds errgroup.Group // they mostly wait, so more run at once than -parallel would allow
	seeds.SetLimit(12)

	for seed := range *showSeeds {
		seeds.Go(func() error {
			t.Run(strconv.Itoa(seed), func(t *testing.T) { openRoom(t, seed).run() })
			return nil
		})
	}

	_ = seeds.Wait() // none fails
}

func (r *room) run() {
	for range 3 {
		r.beginShow()
		r.drawEvents(10)
		r.endShow()
		r.drawEvents(2)
	}

	if !r.hasHook {
		r.openToAll()
	}
}

// openToAll lets a free show follow. A stranger gets that, and nothing of the private ones.
func (r *room) openToAll() {
	r.t.Logf("the room is opened")

	for _, key := range r.keys {
		r.proxy.Run("key", "revoke", key, "-yes") // some are revoked already
	}
	runWithNotes(r.t, r.proxy, "key", "open", "live/room", "-play", "-yes")

	r.isOpen = true
	r.guests = nil
	r.play(r.invite())
	r.guessNames()
	r.beginShow()
}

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

type guest struct {
	address, key string
	isRevoked    bool
	cameBefore   int      // the show that it has waited for, or 0
	shows        []int    // to which it was admitted
	links        []string // all that it has got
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
		}

		return hasShow
	})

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

// invite returns a new guest. Guests share two addresses.
func (r *room) invite() *guest {
	g := &guest{address: fmt.Sprintf("192.0.2.%d", 1+r.random.IntN(2)), key: fmt.Sprintf("token%d", len(r.guests))}
	if !r.hasHook && !r.isOpen {
		g.key = createKey(r.t, r.proxy, "live/room", "-play").Secret
		r.keys = append(r.keys, g.key)
	}

	if r.encoder == nil {
		g.cameBefore = r.show + 1
	}

	r.guests = append(r.guests, g)

	return g
}

func (r *room) revokeOne() {
	at := slices.IndexFunc(r.guests, func(g *guest) bool { return !g.isRevoked })
	if at < 0 {
		return
	}

	r.t.Logf("guest %d is revoked", at)
	g := r.guests[at]
	g.isRevoked = true
	r.revoked.Store(g.key, true)

	if !r.hasHook {
		runWithNotes(r.t, r.proxy, "key", "revoke", g.key, "-yes")
		waittest.Eventually(r.t, "the key is refused", func() bool {
			status, _ := r.get(g.address, "/live/room.m3u8?key="+g.key)
			return status == http.StatusForbidden
		})
	}
}

func (r *room) watch() {
	for _, g := range r.guests {
		r.play(g)
	}
}

// play loads the room's address and follows its links. It reports whether the guest got the present show.
func (r *room) play(g *guest) bool { return r.follow(g, "/live/room.m3u8?key="+g.key) }

func (r *room) useOldLinks() {
	for _, g := range r.guests {
		for _, link := range g.links {
			r.follow(g, link)
		}
	}
}

// guessNames lets the newest guest ask for files by name: without a query, with its key, and with the query of a link.
func (r *room) guessNames() {
	g := r.guests[len(r.guests)-1]

	queries := []string{"", "?key=" + g.key}
	if len(g.links) > 0 {
		_, query, _ := strings.Cut(g.links[len(g.links)-1], "?")
		queries = append(queries, "?"+query, "?"+query+"&key="+g.key)
	}

	for _, query := range queries {
		r.follow(g, "/live/room-0.key"+query)
		r.follow(g, fmt.Sprintf("/live/room-%d.ts%s", r.random.IntN(8), query))
	}
}

var playlistLink = regexp.MustCompile(`(?m)^[^#\n]+$|URI="[^"]+`)

func (r *room) follow(g *guest, link string) (hasPresentShow bool) {
	if r.encoder != nil && !g.isRevoked && !slices.Contains(g.shows, r.show) {
		g.shows = append(g.shows, r.show)
	}

	status, body := r.get(g.address, link)
	if status != http.StatusOK {
		return false
	}

	var show int
	_, err := fmt.Sscanf(body, "show %d", &show)
	if err == nil {
		r.requireAdmitted(g, show, link)

		return show == r.show
	}

	for _, uri := range playlistLink.FindAllString(body, -1) {
		next := "/live/" + strings.TrimPrefix(strings.TrimPrefix(strings.TrimPrefix(uri, `URI="`), "./"), "/live/")
		if !slices.Contains(g.links, next) {
			g.links = append(g.links, next)
		}

		hasPresentShow = r.follow(g, next) || hasPresentShow
	}

	return hasPresentShow
}

func (r *room) requireAdmitted(g *guest, show int, link string) {
	if slices.Contains(g.shows, show) {
		return
	}

	if r.hasHook && len(g.shows) == 0 && show == g.cameBefore { // the hook's only yes was for this show
		return
	}

	fault := "a new guest gets an earlier show"
	if g.isRevoked && show > slices.Max(append(g.shows, 0)) {
		fault = "a revoked guest gets a later show"
	}

	r.report(fault, fmt.Sprintf("guest %d of the shows %v gets show %d by %s", slices.Index(r.guests, g), g.shows, show, link))
}

// report fails the test once for each kind of fault.
func (r *room) report(fault, example string) {
	if !slices.Contains(r.faults, fault) {
		r.faults = append(r.faults, fault)
		r.t.Errorf("%s: %s", fault, example)
	}
}

// tryAsOutsider uses the key and the links of a guest at an address that the origin refuses. At a proxy, that
// stands until an origin goes away.
func (r *room) tryAsOutsider() {
	if !r.isRelay || r.hasChanged || r.encoder == nil {
		return
	}

	g := r.guests[len(r.guests)-1] // it has seen no earlier show
	for _, link := range append(slices.Clone(g.links), "/live/room.m3u8?key="+g.key) {
		if status, body := r.get(outsider, link); status == http.StatusOK {
			r.report("a viewer that the origin refuses is served", fmt.Sprintf("%q by %s", body, link))
		}
	}
}

// get returns a redirect as a playlist with one link.
func (r *room) get(address, link string) (status int, body string) {
	ctx, cancel := context.WithTimeout(r.t.Context(), time.Second/3+r.extraWait) // a peer waits far longer for a show's first segment
	defer cancel()

	request := httptest.NewRequestWithContext(ctx, http.MethodGet, "http://"+r.front.HTTP+link, http.NoBody)
	request.RequestURI = ""
	request.Header.Set("X-Forwarded-For", address)

	response, err := http.DefaultTransport.RoundTrip(request)
	if err != nil { // the origin has restarted
		return 0, ""
	}
	defer response.Body.Close()

	text, _ := io.ReadAll(response.Body)
	if response.StatusCode == http.StatusFound {
		return http.StatusOK, response.Header.Get("Location")
	}

	return response.StatusCode, string(text)
}

// The origin goes on counting in the second show, and starts again in the third, which is shorter.
func TestDASHViewerGetsNoEarlierShow(t *testing.T) {
	t.Parallel()

	var hasPromptShow atomic.Bool
	t.Cleanup(func() {
		if !hasPromptShow.Load() {
			t.Error("no later show has opened with its first manifest")
		}
	})

	for _, seed := range []int{0, 1, 2} { // a proxy, a cache with a hook, and an edge
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			t.Parallel()
			r := openRoom(t, seed)

			for r.show = 1; r.show <= 3; r.show++ {
				if r.encoder == nil {
					r.encoder = r.proxy.Publish(t, "room")
				}

				o := r.primary()
				g := r.invite()
				g.address = "192.0.2.1"
				if r.edges == 0 { // an edge hears of the show only with an answer
					r.playDASH(&guest{address: g.address, key: "none"}) // it joins the last guest's session
				} else {
					g.address = fmt.Sprint("192.0.2.1", r.show)
				}
				r.playDASH(g) // the origin still has the last manifest

				o.write(r.show, r.show == 3)
				if r.awaitDASH(g) && r.show > 1 {
					hasPromptShow.Store(true)
				}

				r.primary().stop()
				r.encoder.Stop()
				r.encoder = nil
				waittest.Eventually(t, "the show's end", func() bool { return !r.placement().Publishing })

				late := r.invite()
				late.address = "192.0.2.2"
				r.playDASH(late)
			}
		})
	}
}

// awaitDASH plays until the guest gets the present show, and reports whether its first manifest was enough. On a
// stalling machine, the peer may have missed the manifest from before the show. It then waits for one that grows.
func (r *room) awaitDASH(g *guest) (isPrompt bool) {
	const closingTime = 10 * time.Second // until then, a new segment may be the last one of the show before

	defer func() { r.extraWait = 0 }()

	getsShow := func() bool {
		defer func() { r.extraWait += time.Second / 3 }() // the machine may be slow
		return r.playDASH(g)
	}
	if waittest.Poll(closingTime, getsShow) {
		return true
	}

	waittest.Eventually(r.t, "the guest gets the show", func() bool {
		r.primary().write(r.show, false)
		r.extraFiles++

		return getsShow()
	})

	return false
}

// playDASH loads the manifest, and then tries all names. It reports whether the guest got the present show.
func (r *room) playDASH(g *guest) (hasPresentShow bool) {
	r.get(g.address, "/live/room.mpd?key="+g.key)

	for n := range 6 + r.extraFiles {
		for _, query := range []string{"", "?key=" + g.key} {
			hasPresentShow = r.follow(g, fmt.Sprintf("/live/room/video-%d.m4s%s", n, query)) || hasPresentShow
		}
	}

	return hasPresentShow
}

func TestGuardedChannelWithAnotherSourceIsANewShow(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	p.StartOrigin(t, origintest.Config{})
	key := createKey(t, p, "live/room", "-play")

	shown := ""
	for _, source := range []string{"a", "b"} {
		p.Publish(t, source)
		runWithNotes(t, p, "channel", "add", "live/room", "live/"+source)

		last := shown
		waittest.Eventually(t, "a show of "+source, func() bool {
			_, header := askAsViewer(t, "GET", "http://"+p.HTTP+"/live/room.m3u8?key="+key.Secret, nil, "X-Srsx-Hop", "edge")
			shown = header.Get("X-Srsx-Show")

			return shown != "" && shown != last && !strings.HasSuffix(shown, ".over")
		})
	}
}

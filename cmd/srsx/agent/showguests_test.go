package agent_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"time"

	"srsx/test/kit/waittest"
)

type guest struct {
	address, key string
	isRevoked    bool
	cameBefore   int      // the show that it has waited for, or 0
	shows        []int    // to which it was admitted
	links        []string // all that it has got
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

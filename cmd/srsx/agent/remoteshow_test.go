package agent_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"srsx/proxy/gate/show"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/waittest"
)

// openVenueWithBadLine has an edge without a token. While isBad is set, its questions for the show get the given answer.
func openVenueWithBadLine(t *testing.T, answer func(http.ResponseWriter)) (v *venue, isBad *atomic.Bool) {
	t.Helper()

	v = openVenue(t, startStage(t), 0, "proxy", byTickets)
	isBad = new(atomic.Bool)

	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: v.proxy.HTTP})
	line := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == show.Path && isBad.Load() {
			answer(w)

			return
		}

		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(line.Close)

	_, direct, _ := net.SplitHostPort(v.proxy.HTTP)
	_, byLine, _ := net.SplitHostPort(line.Listener.Addr().String())
	upstream := strings.Replace(upstreamAt(v.proxy), "http="+direct, "http="+byLine, 1)

	v.front = agenttest.Start(t, agenttest.Options{
		Config: "access: {play: [{secrets: [" + ticketSecret + "]}]}", CheckTimeout: time.Minute,
		Flags: []string{"-role", "edge", "-upstream", upstream, "-place-timeout", "20s"},
	})
	waittest.Eventually(t, "the edge is ready", func() bool {
		readiness, _ := v.front.Local().Call(t, http.MethodGet, "/readyz", "")
		return readiness == http.StatusOK
	})

	return v, isBad
}

func TestGuestIsCheckedAgainIfUpstreamHadNotNamedItsShow(t *testing.T) {
	t.Parallel()

	v, isBad := openVenueWithBadLine(t, func(w http.ResponseWriter) { w.WriteHeader(http.StatusNotFound) })
	v.proxy = v.front // the edge then knows that the stream is on air, and nothing else
	v.beginShow(v.encoderKey)

	isBad.Store(true)
	guest := v.seatBriefly("flv")
	isBad.Store(false)

	v.endShow()
	v.beginShow(v.encoderKey)
	waittest.Eventually(t, "the edge decides", func() bool { // another guest would make it ask
		return guest.shows()[v.show] || len(v.front.Log.Lines("session ended", "next show")) > 0
	})
	v.judge()
}

func TestEdgeInDoubtKeepsOnlyTheValidGuests(t *testing.T) {
	t.Parallel()

	for name, answer := range map[string]func(http.ResponseWriter){
		"upstream is silent":   func(w http.ResponseWriter) { w.WriteHeader(http.StatusBadGateway) },
		"upstream is in doubt": func(w http.ResponseWriter) { w.Header().Set(show.DoubtField, "1") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			v, isBad := openVenueWithBadLine(t, answer)
			v.beginShow(v.encoderKey)
			v.seat("flv", v.pass(time.Hour), 1, 1)
			v.seatBriefly("flv")
			valid := v.openPlaylist(time.Hour)
			expiring := v.openPlaylist(2 * time.Second)
			waittest.Eventually(t, "the short passes expire", func() bool { return time.Now().After(v.expiry) })
			waittest.Eventually(t, "an expired guest keeps a known show", func() bool { return v.statusOf(expiring) == http.StatusOK })

			isBad.Store(true)
			countCuts := func() int { return len(v.front.Log.Lines("session ended", "cannot tell whether its show")) }
			waittest.Eventually(t, "the expired guest is disconnected", func() bool { return countCuts() > 0 })

			v.seat("flv", v.pass(time.Hour), 1, 1)
			v.judge()

			if got := []int{v.statusOf(valid), v.statusOf(expiring)}; !slices.Equal(got, []int{http.StatusOK, http.StatusForbidden}) {
				t.Errorf("a valid and an expired guest get %v for their playlists", got)
			}

			isBad.Store(false)
			waittest.Eventually(t, "the expired guest is back in its show", func() bool { return v.statusOf(expiring) == http.StatusOK })
		})
	}
}

// openPlaylist returns the address that a new guest has loaded. On a slow machine, that needs a longer pass.
func (v *venue) openPlaylist(valid time.Duration) (link string) {
	waittest.Eventually(v.t, "a guest gets a playlist", func() bool {
		if valid < time.Hour {
			v.expiry = slices.MaxFunc([]time.Time{v.expiry, time.Now().Add(valid + time.Second)}, time.Time.Compare)
		}

		link = "/live/room.m3u8?" + v.pass(valid)
		valid += time.Second

		return v.statusOf(link) == http.StatusOK
	})

	return link
}

func (v *venue) statusOf(link string) int {
	status, _ := (&agenttest.Peer{System: v.front.HTTP}).Local().Call(v.t, http.MethodGet, link, "")

	return status
}

// An upstream that is cut off names the last show, and lets the pull wait until it has the next one.
func TestExpiredGuestCannotReconnectToAShowThatBeginsMeanwhile(t *testing.T) {
	t.Parallel()

	longAgo := fmt.Sprintf("00.%x", 1<<48+time.Now().Add(-time.Hour).UnixMilli())
	v, isBad := openVenueWithBadLine(t, func(w http.ResponseWriter) { _, _ = io.WriteString(w, longAgo) })
	v.beginShow(v.encoderKey)
	guest := v.seatBriefly("flv")

	v.endShow()
	v.beginShow(v.encoderKey)
	countEnds := func() int { return len(v.front.Log.Lines("session ended", `"kind":"flv"`)) }
	waittest.Eventually(t, "the guest is disconnected", func() bool { return len(v.front.Log.Lines("session ended", "next show")) > 0 })

	isBad.Store(true)
	before := countEnds()
	guest = v.seat("flv", guest.query, 1, 1)
	waittest.Eventually(t, "upstream decides", func() bool { return guest.shows()[v.show] || countEnds() > before })
	v.judge()
}

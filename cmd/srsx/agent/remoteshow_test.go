package agent_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"srsx/proxy/gate/show"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/waittest"
)

// openVenueWithBadLine has an edge without a token. While isBad is set, its questions for the show get the given answer.
func openVenueWithBadLine(t *testing.T, answer func(http.ResponseWriter)) (v *venue, isBad *atomic.Bool, failures *atomic.Int32) {
	t.Helper()

	v = openVenue(t, startStage(t), 0, "proxy", byTickets)
	isBad = new(atomic.Bool)
	failures = new(atomic.Int32)

	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: v.proxy.HTTP})
	line := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == show.Path && isBad.Load() {
			failures.Add(1)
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

	return v, isBad, failures
}

func TestGuestIsCheckedAgainIfUpstreamHadNotNamedItsShow(t *testing.T) {
	t.Parallel()

	v, isBad, _ := openVenueWithBadLine(t, func(w http.ResponseWriter) { w.WriteHeader(http.StatusNotFound) })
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

func TestNewGuestWaitsUntilUpstreamNamesTheShowAgain(t *testing.T) {
	t.Parallel()

	v, isBad, failures := openVenueWithBadLine(t, func(w http.ResponseWriter) { w.WriteHeader(http.StatusBadGateway) })
	v.beginShow(v.encoderKey)
	v.seat("flv", v.pass(time.Hour), 1, 1)
	v.judge()

	isBad.Store(true)
	guest := v.seat("flv", v.pass(time.Hour), 1, 1)
	waittest.Eventually(t, "the edge asks again", func() bool { return failures.Load() >= 5 })

	if len(guest.shows()) > 0 {
		t.Error("the guest is admitted to a show that the edge does not know")
	}

	isBad.Store(false)
	v.judge()
}

// An upstream that is cut off names the last show, and lets the pull wait until it has the next one.
func TestExpiredGuestCannotReconnectToAShowThatBeginsMeanwhile(t *testing.T) {
	t.Parallel()

	longAgo := fmt.Sprintf("00.%x", 1<<48+time.Now().Add(-time.Hour).UnixMilli())
	v, isBad, _ := openVenueWithBadLine(t, func(w http.ResponseWriter) { _, _ = io.WriteString(w, longAgo) })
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

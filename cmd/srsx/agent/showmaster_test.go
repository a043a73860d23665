package agent_test

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/httpporttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

// ladder has the master playlist live/all, which lists the stream live/low. As at SRS, the files outlast the encoder.
type ladder struct {
	*room
}

// ticketsFor returns rules that ask for tickets to the streams that match.
func ticketsFor(match string) string {
	return fmt.Sprintf("access: {play: [{match: [%s], secrets: [%s]}, {allow: all}]}", match, ticketSecret)
}

// atLadder runs a test at a proxy and at an edge.
func atLadder(t *testing.T, config string, test func(ladder)) {
	t.Helper()

	started := time.Now()
	serve := func(w http.ResponseWriter, r *http.Request) {
		const media = "#EXTM3U\n#EXT-X-TARGETDURATION:1\n#EXT-X-MEDIA-SEQUENCE:%d\n#EXTINF:0.1,\nlow-%[1]d.ts\n"

		switch path.Base(r.URL.Path) {
		case "all.m3u8":
			next := "/live/low.m3u8"
			if !r.URL.Query().Has("hls_ctx") {
				next = "/live/all.m3u8?hls_ctx=c&" + r.URL.RawQuery
			}

			_, _ = io.WriteString(w, "#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\n"+next+"\n")
		case "low.m3u8":
			_, _ = fmt.Fprintf(w, media, time.Since(started)/(100*time.Millisecond))
		default:
			http.NotFound(w, r)
		}
	}

	for _, role := range []string{"proxy", "edge"} {
		t.Run(role, func(t *testing.T) {
			t.Parallel()

			p := agenttest.Start(t, agenttest.Options{Config: config, Flags: []string{"-publisher-grace", "0"}, CheckTimeout: time.Minute})
			p.StartOrigin(t, origintest.Config{Script: httpporttest.Answer(serve)})

			l := ladder{&room{t: t, proxy: p, front: p, extraWait: waittest.Timeout}}
			if role == "edge" {
				l.front, _ = addEdge(t, p, "paris")
				awaitEdges(t, p, 1)
			}

			test(l)
		})
	}
}

func ticketFor(stream string, until time.Time) string {
	mac := hmac.New(sha256.New, []byte(ticketSecret))
	_, _ = fmt.Fprintf(mac, "play:%d:/%s", until.Unix(), stream)

	return fmt.Sprintf("expires=%d&sign=%x", until.Unix(), mac.Sum(nil))
}

// enter returns the link to the rendition, or "".
func (l ladder) enter(query string) string {
	status, master := l.get("", "/live/all.m3u8?"+query)
	if strings.Contains(master, "/live/all.m3u8") {
		status, master = l.get("", httpporttest.LastLine(master))
	}
	if status != http.StatusOK {
		return ""
	}

	return httpporttest.LastLine(master)
}

func (l ladder) opens(link string) bool {
	_, text := l.get("", link)

	return strings.Contains(text, "#EXTINF")
}

// begin returns when a guest of the rendition gets the new show.
func (l ladder) begin() {
	l.proxy.Publish(l.t, "low")
	waittest.Eventually(l.t, "the show plays", func() bool {
		return l.opens("/live/low.m3u8?" + ticketFor("live/low", time.Now().Add(time.Hour)))
	})
}

func (l ladder) end() {
	runWithNotes(l.t, l.proxy, "stream", "end", "live/low", "-yes")
	waittest.Eventually(l.t, "the show's end", func() bool { return !l.proxy.Placements(l.t)["__defaultVhost__/live/low"].Publishing })
}

// The placement learns of the encoder's end a little later.
func TestNewGuestGetsNoPlaylistAfterStreamEnd(t *testing.T) {
	t.Parallel()
	atLadder(t, ticketsFor("live/low"), func(l ladder) {
		l.begin()
		runWithNotes(l.t, l.proxy, "stream", "end", "live/low", "-yes")

		if l.opens("/live/low.m3u8?" + ticketFor("live/low", time.Now().Add(2*time.Hour))) {
			l.t.Error("a guest of the next show gets the playlist of the last")
		}
	})
}

func TestOpenMasterNeverOpensAGuardedRendition(t *testing.T) {
	t.Parallel()
	atLadder(t, ticketsFor("live/low"), func(l ladder) {
		var link string
		waittest.Eventually(l.t, "the master", func() bool {
			link = l.enter("")
			return link != ""
		})

		for step, change := range []func(){func() {}, l.begin, l.end, l.begin} {
			change()
			if l.opens(link) || l.opens(l.enter("")) {
				l.t.Errorf("after %d starts and ends, a stranger gets the rendition", step)
			}
		}
	})
}

func TestTicketForAMasterHoldsForOneShow(t *testing.T) {
	t.Parallel()
	atLadder(t, ticketsFor("live/*"), func(l ladder) { l.sellTickets("live/all") })
}

func TestTicketForARenditionOfAnOpenMasterHoldsForOneShow(t *testing.T) {
	t.Parallel()
	atLadder(t, ticketsFor("live/low"), func(l ladder) { l.sellTickets("live/low") })
}

// sellTickets has two shows, whose guests enter by the master with tickets for a stream.
func (l ladder) sellTickets(stream string) {
	l.begin()
	if l.opens(l.enter(ticketFor(stream, time.Now().Add(-time.Minute)))) {
		l.t.Error("a ticket opens the rendition, although it expired before its first use")
	}

	var expiry time.Time
	var link string
	waittest.Eventually(l.t, "a guest gets in", func() bool {
		expiry = time.Now().Add(2 * time.Second)
		link = l.enter(ticketFor(stream, expiry))

		return l.opens(link)
	})

	waittest.Eventually(l.t, "the ticket expires", func() bool { return time.Now().After(expiry) })
	if !l.opens(link) {
		l.t.Error("the guest has lost its show")
	}

	l.end()
	l.begin()
	waittest.Eventually(l.t, "the next guest plays", func() bool { return l.opens(l.enter(ticketFor(stream, time.Now().Add(time.Hour)))) })

	if l.opens(link) || l.opens(l.enter(ticketFor(stream, expiry))) {
		l.t.Error("an expired ticket opens the next show")
	}
}

// An office may have an edge and guests behind one address. The edge's pull repeats the ticket of a guest.
func TestPullOfAnEdgeAdmitsNoGuestAtItsAddress(t *testing.T) {
	t.Parallel()
	atLadder(t, ticketsFor("live/*"), func(l ladder) {
		atProxy := ladder{&room{t: l.t, proxy: l.proxy, front: l.proxy, extraWait: l.extraWait}}
		l.begin()

		var expiry time.Time
		var link, proxysLink string
		waittest.Eventually(l.t, "a guest gets in at both", func() bool {
			expiry = time.Now().Add(2 * time.Second)
			link = l.enter(ticketFor("live/all", expiry))
			proxysLink = atProxy.enter(ticketFor("live/all", expiry))

			return l.opens(link) && atProxy.opens(proxysLink)
		})
		waittest.Eventually(l.t, "the ticket expires", func() bool { return time.Now().After(expiry) })

		l.end()
		l.begin()
		waittest.Eventually(l.t, "the guest is refused", func() bool { return !l.opens(link) })

		if atProxy.opens(proxysLink) {
			l.t.Error("an expired ticket opens the next show at the proxy")
		}
	})
}

func TestHooksYesToAMasterHoldsForOneShow(t *testing.T) {
	t.Parallel()

	var tokens sync.Map
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		call, _ := io.ReadAll(r.Body)
		_, isValid := tokens.Load(string(regexp.MustCompile(`token=\w+`).Find(call)))
		if !isValid && !strings.Contains(string(call), "expires=") { // that is ladder.begin
			w.WriteHeader(http.StatusForbidden)
		}

		_, _ = io.WriteString(w, "0")
	}))
	t.Cleanup(hook.Close)

	atLadder(t, fmt.Sprintf("hooks: {on_play: [%q], timeout: 20s}", hook.URL), func(l ladder) {
		beginWithGuest := func() string {
			token := "token=" + rand.Text()
			tokens.Store(token, true)

			l.begin()
			waittest.Eventually(l.t, "a guest plays", func() bool { return l.opens(l.enter(token)) })

			return token
		}

		token := beginWithGuest()
		unused := token + "&spare=1"
		l.get("", "/live/all.m3u8?"+unused)

		tokens.Delete(token)
		l.end()
		beginWithGuest()

		if l.opens(l.enter(token)) || l.opens(l.enter(unused)) {
			l.t.Error("a guest of the last show gets the next")
		}
	})
}

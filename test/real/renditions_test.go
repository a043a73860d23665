//go:build full

package real

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/chromedp/chromedp"

	"srsx/test/kit/clips"
	"srsx/test/kit/judge"
	"srsx/test/kit/playertest"
)

// ladderPath names the master playlist of a ladder, which is a file at each origin.
const ladderPath = "live/ladder"

// rungPath names a stream of the ladder. Number 0 is the one that all viewers watch.
func rungPath(n int) string {
	if n == 0 {
		return stream
	}

	return fmt.Sprintf("%s_%dw", stream, clips.RungWidth(n))
}

// castLadder creates the encoders of the further renditions, and writes the master playlist.
func (p *performance) castLadder(length time.Duration) {
	master := []string{"#EXTM3U"}
	for n := range len(p.events) + 1 {
		variant := fmt.Sprintf(`#EXT-X-STREAM-INF:BANDWIDTH=%d,RESOLUTION=%dx90,CODECS="avc1.64000b,mp4a.40.2"`, (n+1)*200_000, clips.RungWidth(n))
		master = append(master, variant, filepath.Base(rungPath(n))+".m3u8")
	}

	for _, origin := range p.origins {
		file := filepath.Join(origin.HTML, ladderPath+".m3u8")
		makeFolderOf(p.t, file)

		err := os.WriteFile(file, []byte(strings.Join(master, "\n")+"\n"), 0o600)
		if err != nil {
			p.t.Fatal(err)
		}
	}

	for n := 1; n <= len(p.events); n++ {
		servers := p.startingAt(encodersPeer)
		for i := range servers {
			servers[i].path = rungPath(n)
		}

		clip := clips.Make(p.t, p.kind().Rung(n), length)
		p.rungs = append(p.rungs, &encoder{servers: servers, protocol: p.show.encoder, clip: clip})
	}
}

// choosers are hls.js and Shaka Player beside the last viewer of a show. They load only the rendition that they play.
// They need an idle machine, so with -busy the test only loads their playlists.
type choosers struct {
	*performance

	page      *browser // nil with -busy
	beside    *viewer
	master    string
	watched   []*url.URL // the playlists up to the rendition
	rendition int
	rows      int // of beside, at the last choice

	mayStall bool // hls.js, as at SRS alone; see hasUncountedMarks
}

func (p *performance) newChoosers() *choosers {
	c := &choosers{performance: p, beside: p.viewers[len(p.viewers)-1]}
	from := c.beside.servers[0]
	if p.ladder {
		from.path = ladderPath
	}

	c.master = from.playlist()
	if !*isBusy {
		c.page = newBrowser(p.t, from)
		c.page.load() // Chromium takes long to start
	}

	return c
}

// open starts both players at the first rendition.
func (c *choosers) open() {
	c.checkNumbers()
	if c.page == nil {
		return
	}

	c.page.load()
	c.do(playertest.ShakaScript(c.t))
	c.do(fmt.Sprintf("startChoosers(%q)", c.master))
	c.awaitRendition(0, browserPatience)
}

func (c *choosers) stop() {
	if c.page != nil {
		c.page.load()
	}
}

func (c *choosers) do(script string) {
	_, err := chromedp.Run(c.page.ctx, chromedp.Evaluate[bool](script+"\n;true"))
	if err != nil {
		c.t.Fatalf("run a script in Chromium: %v", err)
	}
}

// chooseAfter waits until an event has taken effect, and then changes to a rendition that no viewer has watched.
func (c *choosers) chooseAfter(e event) {
	rows := slices.Clone(c.beside.rows[c.rows:])
	c.rows = len(c.beside.rows)
	if e.action != hotRestart && e.peer == c.beside.servers[0].name { // that viewer may have gone to another peer
		rows = append(rows, ownPeerRow)
	}

	promised := c.promises.to(&viewer{protocol: hls, place: c.beside.place, rows: rows}, c.show)
	for end := time.Now().Add(promised.pause + 2*c.gop()); time.Now().Before(end); c.pass(time.Second) {
		for _, address := range c.watched {
			_, _ = load(withSeat(c.t.Context(), nil, line{}), address) // it may fail during an event
		}
	}
	if promised.reconnects {
		c.open()
	}

	c.mayStall = c.mayStall || c.hasUncountedMarks()

	c.rendition++
	if c.page != nil {
		c.do(fmt.Sprintf("choose(%d, %t)", c.rendition, c.languages))
		c.awaitRendition(c.rendition, promised.pause)
	}
	c.checkNumbers()
}

// hasUncountedMarks reports whether the ladder's encoders have returned to an SRS whose playlists pass unchanged. SRS writes
// no EXT-X-DISCONTINUITY-SEQUENCE, so the numbers go back when a mark leaves the window.
func (c *choosers) hasUncountedMarks() bool {
	hasReturned := slices.Contains(c.beside.rows, encoderRow) || slices.Contains(c.beside.rows, udpEncoderRow)
	if !c.ladder || c.longWindow || !hasReturned {
		return false
	}

	return !strings.Contains(c.playlistAt(c.watched[0].String()).text, "#EXT-X-DISCONTINUITY-SEQUENCE")
}

// awaitRendition waits until both players have played more than a segment of a rendition. limit is their longest pause.
func (c *choosers) awaitRendition(n int, limit time.Duration) {
	began := time.Now()
	played := make(map[string]time.Duration)
	screens := map[string]*screen{"hls.js": {movedAt: began}, "Shaka": {movedAt: began}}
	if c.mayStall {
		c.note("%s hls.js is not judged: it stalls at SRS alone too", clock())
		delete(screens, "hls.js")
	}

	for ; len(screens) > 0; c.pass(250 * time.Millisecond) {
		for name, s := range screens {
			now, err := chromedp.Run(c.page.ctx, chromedp.Evaluate[sight](fmt.Sprintf("look(%q)", name)))
			if c.isRendition(n, now) && c.isRendition(n, s.last) && now.Time > s.last.Time {
				played[name] += min(time.Duration((now.Time-s.last.Time)*float64(time.Second)), time.Second) // not a jump
			}
			s.see(now)

			hasFailed := err != nil || now.Error != "" || now.Apart > c.mostApart().Seconds()
			if hasFailed || s.still > limit || time.Since(began) > browserPatience {
				c.fail("%s does not play rendition %d: still for %.2f s, at %+v (%v)", name, n, s.still.Seconds(), now, err)
				c.keepLog()
				delete(screens, name)
			} else if played[name] > 2*c.gop() {
				c.note("%s %s plays rendition %d: still for %.2f s", clock(), name, n, s.still.Seconds())
				delete(screens, name)
			}
		}
	}
}

// mostApart is a condition of docs/reference/promises.md: an origin may fail when only one of two playlists has listed
// its last segment. The rest allows for the tracks' unequal segments.
func (c *choosers) mostApart() time.Duration {
	return time.Duration(c.segmentsInTransit())*c.gop() + c.gop()/4
}

func (c *choosers) keepLog() {
	text, err := chromedp.Run(c.page.ctx, chromedp.Evaluate[string](`choosersLog.join("\n")`))
	if err == nil {
		c.keep("choosers.log", []byte(text))
	}
}

func (c *choosers) isRendition(n int, s sight) bool {
	if c.languages && n > 0 {
		return isPitch(s.Hertz, clips.LanguageHertz(n))
	}

	return s.Width == clips.RungWidth(n)
}

// checkNumbers requires one discontinuity sequence number at the end of all playlists that have been watched so far
// (RFC 8216, section 6.2.4). A player may survive a difference by luck.
func (c *choosers) checkNumbers() {
	master := c.playlistAt(c.master)

	c.watched = nil
	for _, e := range master.entries[:min(len(master.entries), c.rendition+1)] {
		c.watched = append(c.watched, e.url)
	}
	c.watched = append(c.watched, master.alternatives[:min(len(master.alternatives), c.rendition+1)]...)

	var numbers []int
	var texts []string
	for _, address := range c.watched {
		text := c.playlistAt(address.String()).text
		numbers = append(numbers, judge.NewestDiscontinuity(text))
		texts = append(texts, text)
	}
	c.keep(fmt.Sprint("playlists-", c.rendition), []byte(strings.Join(texts, "\n")))

	if len(numbers) <= c.rendition || slices.Min(numbers) != slices.Max(numbers) {
		c.fail("the renditions end with the discontinuity numbers %v", numbers)
	}
}

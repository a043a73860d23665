//go:build full

package real

import (
	"context"
	_ "embed"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"srsx/test/kit/playertest"
)

//go:embed testdata/players.html
var playersPage string

// browserPatience is how long a player may take to show what it must.
const browserPatience = 45 * time.Second

// browser is Chromium with hls.js and mpegts.js. Unlike the player page, it never reconnects.
type browser struct {
	t    *testing.T
	ctx  context.Context //nolint:containedctx // chromedp's handle of the page
	page string
	urls []string
}

// sight is what a player shows at one moment.
type sight struct {
	Width int     `json:"width"`
	Hertz int     `json:"hertz"` // 0: silence
	Time  float64 `json:"time"`  // seconds
	Apart float64 `json:"apart"` // seconds between sound and picture; only Shaka Player tells
	Error string  `json:"error"`
}

// newBrowser takes the players from a peer.
func newBrowser(t *testing.T, peer server, urls ...string) *browser {
	return newBrowserWith(t, nil, peer, urls...)
}

func newBrowserWith(t *testing.T, options []chromedp.ExecAllocatorOption, peer server, urls ...string) *browser {
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, strings.ReplaceAll(playersPage, "{peer}", "http://"+peer.HTTP))
	}))
	t.Cleanup(site.Close)

	return &browser{t: t, ctx: playertest.Chromium(t, options...), page: site.URL, urls: urls}
}

// load starts all players, or starts them again.
func (b *browser) load() {
	if err := chromedp.Do(b.ctx, chromedp.Navigate(b.page)); err != nil {
		b.t.Fatalf("open the page: %v", err)
	}

	for _, url := range b.urls {
		if _, err := chromedp.Run(b.ctx, chromedp.Evaluate[bool](fmt.Sprintf("play(%q)", url))); err != nil {
			b.t.Fatalf("play %s: %v", url, err)
		}
	}
}

// require waits until each player has played a second of a picture with its tone.
func (b *browser) require(width, hertz int) {
	b.t.Helper()

	for _, url := range b.urls {
		var played float64
		var last sight
		for deadline := time.Now().Add(browserPatience); played < 1; time.Sleep(250 * time.Millisecond) {
			now, err := chromedp.Run(b.ctx, chromedp.Evaluate[sight](fmt.Sprintf("look(%q)", url)))
			if err != nil || now.Error != "" || time.Now().After(deadline) {
				b.t.Fatalf("the browser has %+v from %s (%v); want a width of %d and %d Hz", now, url, err, width, hertz)
			}

			if last.Width == width && now.Width == width && isPitch(now.Hertz, hertz) {
				played += now.Time - last.Time
			}
			last = now
		}
	}
}

// isPitch allows 2 %. Taking 44.1 kHz for 48 kHz makes 9 %.
func isPitch(got, want int) bool { return 50*max(got-want, want-got) <= want }

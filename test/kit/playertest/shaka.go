//go:build full

package playertest

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"srsx/test/kit/peertest"
)

const shakaPage = `<!doctype html><meta charset="utf-8"><video id="video" autoplay muted width="160"></video>
<script>%s</script>
<script>
let failure = '';
const fail = (error) => { if (error.severity !== shaka.util.Error.Severity.RECOVERABLE) failure = error.code + ' ' + error.data; };
const look = () => ({ time: video.currentTime, frames: video.getVideoPlaybackQuality().totalVideoFrames, failure });

shaka.polyfill.installAll();
const player = new shaka.Player();
player.addEventListener('error', (event) => fail(event.detail));
player.attach(video).then(() => player.load(%q)).catch(fail);
</script>`

// sight is the result of the page's function look.
type sight struct {
	Time    float64 `json:"time"` // seconds
	Frames  int     `json:"frames"`
	Failure string  `json:"failure"`
}

// ShakaScript returns the code of Shaka Player.
func ShakaScript(tb testing.TB) string {
	script, err := os.ReadFile(filepath.Join(peertest.Root(tb), ".tools", "js", "node_modules", "shaka-player", "dist", "shaka-player.compiled.js"))
	if err != nil {
		tb.Fatalf("read Shaka Player, which make deps installs: %v", err)
	}

	return string(script)
}

// Shaka plays in Shaka Player, in a Chromium of its own.
func Shaka(tb testing.TB, url string, options ...chromedp.ExecAllocatorOption) *Player {
	script := ShakaScript(tb)
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprintf(w, shakaPage, script, url)
	}))
	tb.Cleanup(site.Close)

	tab := Chromium(tb, options...)
	err := chromedp.Do(tab, chromedp.Navigate(site.URL))
	if err != nil {
		tb.Fatalf("open the page of Shaka Player: %v", err)
	}

	p := &Player{Name: "Shaka"}
	go func() { p.noteEnd(p.follow(tab)) }()

	return p
}

// follow notes the page's progress until its player fails or the tab is closed.
func (p *Player) follow(tab context.Context) error {
	var last sight
	for {
		now, err := chromedp.Run(tab, chromedp.Evaluate[sight]("look()"))
		if err != nil {
			return fmt.Errorf("look at Shaka Player: %w", err)
		}

		if now.Failure != "" {
			return fmt.Errorf("error of Shaka Player: %s", now.Failure)
		}

		if now.Time != last.Time && now.Frames != last.Frames {
			p.notePicture()
		}

		last = now
		time.Sleep(250 * time.Millisecond)
	}
}

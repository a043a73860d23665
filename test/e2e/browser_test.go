//go:build full

package e2e

import (
	"context"
	"fmt"
	"os"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	cdppage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"

	"srsx/test/kit/peertest"
	"srsx/test/kit/playertest"
	"srsx/test/kit/waittest"
)

// browser starts Chromium for ten minutes at most. That catches hangs; each wait on a page has its own timeout.
func browser(t *testing.T, more ...chromedp.ExecAllocatorOption) context.Context {
	t.Helper()
	ctx, stop := context.WithTimeout(playertest.Chromium(t, more...), 10*time.Minute)
	t.Cleanup(stop)
	return ctx
}

// playerState is the state that the player page exposes to tests.
type playerState struct {
	Frames float64 `json:"frames"`
	Time   float64 `json:"time"`
	Error  string  `json:"error"`
}

func TestDemoClipPlaysInTheBrowser(t *testing.T) {
	t.Parallel()
	heavy(t)
	peer := peertest.Start(t, peertest.Options{Flags: []string{"-dev"}})
	for _, via := range []string{"flv", "hls"} {
		t.Run(via, func(t *testing.T) { playInBrowser(t, peer, "live/demo", via) })
	}
}

// An edge serves the same page, and plays from one pull and its cache.
func TestDemoClipPlaysAtAnEdgeInTheBrowser(t *testing.T) {
	t.Parallel()
	heavy(t)
	edge := edgeBefore(t, peertest.Start(t, peertest.Options{Flags: []string{"-dev"}}))
	for _, via := range []string{"flv", "hls"} {
		t.Run(via, func(t *testing.T) { playInBrowser(t, edge, "live/demo", via) })
	}
}

// playInBrowser plays three seconds of a stream in a peer's player page.
func playInBrowser(t *testing.T, peer *peertest.Peer, stream, via string) {
	t.Helper()
	ctx := browser(t)
	if err := chromedp.Do(ctx, chromedp.Navigate("http://"+peer.HTTP+"/?stream="+stream+"&via="+via)); err != nil {
		t.Fatalf("open the page: %v", err)
	}
	var state playerState
	waittest.Within(t, 45*time.Second, "three seconds of pictures", func() bool {
		var err error
		state, err = chromedp.Run(ctx, chromedp.Evaluate[playerState](
			`({frames: window.srsx.decodedFrames, time: window.srsx.currentTime, error: window.srsx.error})`))
		if err != nil {
			t.Fatalf("ask the page: %v", err)
		}
		if state.Error != "" {
			t.Fatalf("the player says %q", state.Error)
		}
		return state.Frames >= 50 && state.Time >= 3
	})
	screenshot(t, ctx, path.Base(stream)+"-"+via+".png")
}

// screenshot saves an image of the page as an artifact.
func screenshot(t *testing.T, ctx context.Context, name string) { //nolint:revive // t comes first
	t.Helper()
	picture, err := chromedp.Run(ctx, chromedp.CaptureScreenshot())
	if err != nil {
		t.Fatalf("screenshot: %v", err)
	}
	if err := os.WriteFile(artifact(t, name), picture, 0o600); err != nil {
		t.Fatal(err)
	}
}

// tab drives one page of a browser.
type tab struct {
	t   *testing.T
	ctx context.Context //nolint:containedctx // chromedp's handle of the page
}

func newTab(t *testing.T, more ...chromedp.ExecAllocatorOption) tab {
	t.Helper()
	b := tab{t, browser(t, more...)}
	b.emulate(1280, "light")
	return b
}

// emulate sets the width in pixels and the system's colour scheme.
func (b tab) emulate(width int64, scheme string) {
	b.t.Helper()
	err := chromedp.Do(b.ctx, chromedp.EmulateViewport(width, 800), chromedp.Func(func(ctx context.Context, target *chromedp.Target) error {
		_, err := cdp.Call(ctx, target, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
			Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}},
		})
		return err
	}))
	if err != nil {
		b.t.Fatal(err)
	}
}

// beforeEachPage runs a script in every page that opens from now on, before the page's own scripts.
func (b tab) beforeEachPage(script string) {
	b.t.Helper()

	err := chromedp.Do(b.ctx, chromedp.Func(func(ctx context.Context, target *chromedp.Target) error {
		_, err := cdp.Call(ctx, target, cdppage.AddScriptToEvaluateOnNewDocument, cdppage.AddScriptToEvaluateOnNewDocumentParams{Source: script})
		return err
	}))
	if err != nil {
		b.t.Fatal(err)
	}
}

func (b tab) open(url string) {
	b.t.Helper()
	if err := chromedp.Do(b.ctx, chromedp.Navigate(url)); err != nil {
		b.t.Fatalf("open %s: %v", url, err)
	}
}

func element(selector string) string { return fmt.Sprintf("document.querySelector(%q)", selector) }

func (b tab) await(expression string) {
	b.t.Helper()
	awaitTrue(b.t, b.ctx, expression, expression)
}

// sees waits until the first match of a selector is visible and has the texts.
func (b tab) sees(selector string, texts ...string) {
	b.t.Helper()
	b.await(element(selector) + ".checkVisibility()")
	for _, text := range texts {
		b.await(fmt.Sprintf("%s.innerText.includes(%q)", element(selector), text))
	}
}

// lacks checks that an element does not show a text now.
func (b tab) lacks(selector, text string) {
	b.t.Helper()
	if shown := read(b.t, b.ctx, element(selector)+".innerText"); strings.Contains(shown, text) {
		b.t.Errorf("%s shows %q:\n%s", selector, text, shown)
	}
}

func (b tab) click(selector string) {
	b.t.Helper()
	b.sees(selector)
	read(b.t, b.ctx, element(selector)+".click()")
}

func (b tab) fill(selector, value string) {
	b.t.Helper()
	b.sees(selector)
	read(b.t, b.ctx, fmt.Sprintf("Object.assign(%s, {value: %q}).dispatchEvent(new Event('input'))", element(selector), value))
}

// look saves a screenshot, and checks that the page is accessible and that nothing is cut off or scrolls sideways.
func (b tab) look(name string) {
	b.t.Helper()
	screenshot(b.t, b.ctx, name+".png")
	b.checkAccessibility(name)
	b.checkNavigation(name)

	const cut = `[...document.querySelectorAll('html, nav, aside, .card, #rows .row > :first-child')]
		.filter((e) => e.scrollWidth > e.clientWidth + 1 || e.role === 'cell' && e.scrollHeight > e.clientHeight + 1)
		.map((e) => e.outerHTML.slice(0, 200))`
	if found := read(b.t, b.ctx, cut); found != "" {
		b.t.Errorf("%s: too wide: %s", name, found)
	}
}

package e2e

import (
	"context"
	"os"
	"path"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"srsx/test/peertest"
)

// browser starts Chromium without a window and without a sandbox, which
// containers do not allow.
func browser(t *testing.T, more ...chromedp.ExecAllocatorOption) context.Context {
	t.Helper()
	options := append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.ExecPath(toolPath(t, "chromium")), chromedp.NoSandbox, chromedp.DisableGPU,
		chromedp.Flag("disable-quic", true), chromedp.Flag("disable-background-networking", true),
		chromedp.Flag("autoplay-policy", "no-user-gesture-required"),
		chromedp.UserDataDir(t.TempDir()), chromedp.WindowSize(960, 720), chromedp.WSURLReadTimeout(time.Minute),
	)
	ctx, stop := chromedp.NewExecAllocator(t.Context(), append(options, more...)...)
	t.Cleanup(stop)
	ctx, stop = context.WithTimeout(ctx, 10*time.Minute) // catches hangs; each wait on a page has its own timeout
	t.Cleanup(stop)
	ctx, stop = chromedp.NewContext(ctx)
	t.Cleanup(stop)
	return ctx
}

// playerState is the state that the player page exposes to tests.
type playerState struct {
	Frames float64 `json:"frames"`
	Time   float64 `json:"time"`
	Error  string  `json:"error"`
}

func TestDemoClipPlaysInTheBrowser(t *testing.T) { //nolint:tparallel // subtests run in order
	t.Parallel()
	peer := peertest.Start(t, peertest.Options{Flags: []string{"-dev"}})
	for _, via := range []string{"flv", "hls"} {
		t.Run(via, func(t *testing.T) { playInBrowser(t, peer, "live/demo", via) })
	}
}

// An edge serves the same page, and plays from one pull and its cache.
func TestDemoClipPlaysAtAnEdgeInTheBrowser(t *testing.T) { //nolint:tparallel // subtests run in order
	t.Parallel()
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
	peertest.Eventually(t, 45*time.Second, "three seconds of pictures", func() bool {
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

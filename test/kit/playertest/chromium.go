//go:build full

package playertest

import (
	"context"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

// Chromium returns the first tab of a Chromium without a window, which ends with the test.
func Chromium(tb testing.TB, more ...chromedp.ExecAllocatorOption) context.Context {
	tb.Helper()

	options := append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.ExecPath("chromium"), chromedp.DisableGPU, chromedp.WindowSize(960, 720), chromedp.WSURLReadTimeout(time.Minute),
		chromedp.Flag("no-sandbox", os.Geteuid() == 0), // Chromium has none for root
		chromedp.Flag("disable-quic", true), chromedp.Flag("disable-background-networking", true), chromedp.Flag("disable-component-update", true),
		// Chromium would render its own toolbar and menus in further processes, although it has no window.
		chromedp.Flag("disable-features", "Translate,WebUIOmniboxPopup,WebUIOmniboxAimPopup,InitialWebUI,SpareRendererForSitePerProcess"),
		chromedp.Flag("autoplay-policy", "no-user-gesture-required"),
	)

	if os.Geteuid() == 0 {
		options = append(options, chromedp.ModifyCmdFunc(keepPriority))
	}

	ctx, stop := chromedp.NewExecAllocator(tb.Context(), append(options, more...)...)
	tb.Cleanup(stop)

	ctx, stop = chromedp.NewContext(ctx)
	tb.Cleanup(stop)

	return ctx
}

// keepPriority takes away root's right to raise a priority. Chromium would render at nice -8, where each of
// its threads gets six times the CPU of a peer's, and the tests beside it would miss their timeouts.
func keepPriority(cmd *exec.Cmd) {
	cmd.Path = "/usr/bin/setpriv"
	cmd.Args = append([]string{cmd.Path, "--bounding-set=-sys_nice", "--inh-caps=-sys_nice", "--pdeathsig=KILL"}, cmd.Args...)
}

//go:build full

package real

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"srsx/test/kit/peertest"
	"srsx/test/kit/realorigin"
	"srsx/test/kit/waittest"
)

// lowLatencyConfig leaves MediaMTX its own defaults for HLS.
func lowLatencyConfig() string {
	return regexp.MustCompile(`hls(Variant|AlwaysRemux|SegmentDuration):.*\n`).ReplaceAllString(mediaMTXConfig, "")
}

// hlsPlayer starts hls.js with its defaults. Unlike the player page, it does not reconnect.
const hlsPlayer = `(() => {
	const video = Object.assign(document.createElement('video'), {muted: true, autoplay: true, width: 96});
	const player = {url: %q, video, errors: [], run: -1, checked: -1};
	const hls = new Hls();
	hls.on(Hls.Events.ERROR, (_, e) => player.errors.push((e.fatal ? 'fatal ' : '') + e.details + (e.response?.code ?? '')));
	hls.on(Hls.Events.FRAG_CHANGED, (_, {frag}) => {
		if (frag.cc > player.run) Object.assign(player, {run: frag.cc, before: video.getVideoPlaybackQuality().totalVideoFrames});
	});
	document.body.prepend(video);
	hls.loadSource(player.url);
	hls.attachMedia(video);
	(window.viewers ??= []).push(player);
})()`

// A browser at the live edge needs an idle machine, so only make gate runs this test.
func TestHardChangesOfLowLatencyHLS(t *testing.T) {
	t.Parallel()
	for _, p := range origins(t) {
		if p.Kind == realorigin.MediaMTX {
			t.Run(p.Name, func(t *testing.T) {
				t.Parallel()
				watchLowLatency(t, p)
			})
		}
	}
}

func watchLowLatency(t *testing.T, p realorigin.Program) {
	var config strings.Builder
	running := make(map[string]*realorigin.Origin)
	for _, id := range []string{"a", "b", "c"} {
		running[id] = realorigin.Start(t, p, strings.Replace(lowLatencyConfig(), "{log}", logOf(t, id), 1))
		config.WriteString(entry(id, p.Kind, running[id].Ports))
	}
	proxy, edge := startProxyAndEdge(t, config.String())

	page := emptyPage(t, proxy)
	for _, host := range []string{proxy.HTTP, edge.HTTP} {
		url := "http://" + host + "/" + stream + ".m3u8"
		awaitHLS(t, url)
		evaluate(page, t, fmt.Sprintf(hlsPlayer, url))
	}
	requireRun(page, t, 0)

	if _, problem, code := proxy.CLI(t, "origin", "drain", proxy.Placements(t)[stream].Origin, "-wait", "-yes"); code != 0 {
		t.Fatalf("drain: %s", problem)
	}
	requireRun(page, t, 1)

	running[proxy.Placements(t)[stream].Origin].Kill()
	requireRun(page, t, 2)
}

// requireRun waits until each player has decoded three seconds after a discontinuity that it had not
// reached at the last call. changes counts the changes of origins so far.
func requireRun(page context.Context, t *testing.T, changes int) {
	t.Helper()
	const plays = "viewers.every((p) => p.run > p.checked && p.video.getVideoPlaybackQuality().totalVideoFrames > p.before + 75)"
	hasPlayed := waittest.Poll(patience, func() bool { return evaluate(page, t, plays) == "true" })

	state := evaluate(page, t, "JSON.stringify(viewers)")
	if !hasPlayed || strings.Contains(state, "fatal") || strings.Contains(state, "ParsingError") {
		t.Fatalf("after %d changes of origins: %s", changes, state)
	}
	t.Log(state)
	evaluate(page, t, "viewers.forEach((p) => { p.checked = p.run; })")
}

// emptyPage has only the players' libraries of a peer.
func emptyPage(t *testing.T, peer *peertest.Peer) context.Context {
	b := newBrowser(t, server{Ports: peer.Ports})
	b.load()
	return b.ctx
}

// startBrowser opens a page.
func startBrowser(t *testing.T, url string) context.Context {
	b := newBrowser(t, server{Ports: new(peertest.Ports)})
	b.page = url
	b.load()
	return b.ctx
}

func evaluate(page context.Context, t *testing.T, expression string) string {
	t.Helper()
	text, err := chromedp.Run(page, chromedp.Evaluate[string]("String("+expression+")"))
	if err != nil {
		t.Fatalf("%s: %v", expression, err)
	}
	return text
}

//go:build full

package e2e

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/chromedp/chromedp"

	"srsx/test/kit/peertest"
	"srsx/test/kit/rtctest"
	"srsx/test/kit/waittest"
)

// recordFailures keeps each error of the page in window.failures, because the next connection soon replaces it.
func (b tab) recordFailures() {
	b.t.Helper()
	read(b.t, b.ctx, `window.failures = '',
		new MutationObserver(() => { window.failures += window.srsx.error; }).observe(document.getElementById('status'), {childList: true})`)
}

// seesItLeave waits until the page has left a host without waiting for a stall, and plays again.
func (b tab) seesItLeave() {
	b.t.Helper()
	b.await(`window.failures.includes('The server does not answer.')`)
	b.seesMorePictures()
}

func TestPlayerLeavesTheSilentEdgeThatServedIt(t *testing.T) {
	t.Parallel()
	heavy(t)
	proxy := peertest.Start(t, peertest.Options{Flags: []string{"-dev", "-bootstrap-expect", "1"}})
	var edges [2]*peertest.Peer
	for i := range edges {
		edges[i] = peertest.Start(t, peertest.Options{Node: fmt.Sprint("edge", i), Flags: []string{
			"-role", "edge", "-non-voter", "-retry-join", proxy.Gossip, "-public-host", "127.0.0.1",
		}})
	}

	var best *peertest.Peer
	waittest.Eventually(t, "an edge names itself first, and then the other", func() bool {
		for i, edge := range edges {
			_, rest, _ := strings.Cut(string(get(t, "http://"+edge.HTTP+"/locate.json?stream=live/demo")), edge.HTTP)
			if strings.Contains(rest, edges[1-i].HTTP) {
				best = edge
			}
		}
		return best != nil
	})

	b := newTab(t)
	b.emulate(phoneWidth, "light")
	b.open("http://" + best.HTTP + "/?stream=live/demo")
	b.seesMorePictures()
	b.recordFailures()

	// On a busy machine, the page may have passed over an edge that was slow.
	for _, edge := range edges {
		if read(t, b.ctx, "window.srsx.host") == "http://"+edge.HTTP {
			best = edge
		}
	}

	best.Signal(t, syscall.SIGSTOP)
	defer best.Kill()
	b.seesItLeave()
}

// After SIGTERM, the page's address leads to a healthy peer. Only the consent checks show that the path is lost.
func TestPlayerNoticesThatItsWHEPPeerHasStopped(t *testing.T) {
	t.Parallel()
	heavy(t)
	peer := peertest.Start(t, peertest.Options{Env: []string{"PROXY_GRACE_QUIT_TIMEOUT=100ms"}})
	rtctest.Start(t, rtctest.Config{Register: peer.Register()})
	peer.AwaitOrigins(t, 1)
	front := startFaultyFront(t, peer) // it outlives the peer

	b := newTab(t, chromedp.Flag("use-fake-device-for-media-stream", true), chromedp.Flag("use-fake-ui-for-media-stream", true),
		chromedp.Flag("allow-loopback-in-peer-connection", true))
	b.emulate(phoneWidth, "light")
	b.open(front.URL)
	b.sees("#live", "private")
	b.click("#open-publisher")
	b.fill("#publish [name=stream]", "desk")
	b.click("#camera")
	b.sees("#sending", "Live as")

	b.fill("#form [name=stream]", "live/desk")
	b.fill("[name=via]", "whep")
	b.click("#play")
	b.seesMorePictures()
	b.recordFailures()

	peer.Signal(t, syscall.SIGTERM)
	b.await(`window.failures.includes('The server does not answer.')`)
}

func TestPlayerPicksAProtocolThatTheBrowserPlays(t *testing.T) {
	t.Parallel()
	heavy(t)
	peer := peertest.Start(t, peertest.Options{Flags: []string{"-dev"}})
	b := newTab(t)
	b.emulate(phoneWidth, "light")

	const lacksFLV = `mpegts.isSupported = () => false`
	const refusesItsCodec = `MediaSource.prototype.addSourceBuffer = new Proxy(MediaSource.prototype.addSourceBuffer, {
		apply: (add, source, [type]) => add.call(source, document.querySelector('[name=via]').value === 'flv' ? 'video/mp4;codecs=none' : type),
	})`
	for _, limit := range []string{lacksFLV, refusesItsCodec} {
		b.open("http://" + peer.HTTP)
		read(t, b.ctx, limit)
		b.click("#live a")
		b.await(element("[name=via]") + ".value === 'hls'")
		b.seesMorePictures()
	}
}

//go:build full

package e2e

import (
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"srsx/test/kit/peertest"
	"srsx/test/kit/rtctest"
	"srsx/test/kit/waittest"
)

func TestPlayerListsStreamsAndPlaysOnRequest(t *testing.T) {
	t.Parallel()
	heavy(t)
	peer := peertest.Start(t, peertest.Options{Flags: []string{"-dev"}})
	publishPattern(t, peer.RTMP, "secret")
	publishPattern(t, peer.RTMP, "\xd6\xb1\xb2\xa5")
	b := newTab(t, chromedp.Flag("host-resolver-rules", "MAP media.test 127.0.0.1"), chromedp.Flag("no-proxy-server", true))
	b.open("http://" + peer.HTTP)
	b.sees("#live", "live/demo", "live/secret", "live/%D6%B1%B2%A5")
	b.click("#open-publisher")
	b.sees("#obstacles", "-dev takes RTMP only", "rtc_server", "heartbeat {")
	b.look("player-dev")
	if peer.Placements(t)["live/demo"].Sessions > 0 {
		t.Error("the page plays live/demo without a request")
	}
	b.click("#live a")
	b.await("window.srsx.decodedFrames > 0")
	b.sees("#addresses", "rtmp://"+peer.RTMP+"/live/demo")
	b.lacks("#addresses", "WHEP")

	// The browser now refuses the clip's picture in the way that it refuses a codec without a decoder.
	read(t, b.ctx, `MediaSource.prototype.addSourceBuffer = new Proxy(MediaSource.prototype.addSourceBuffer, {
		apply: (add, source, [type]) => add.call(source, type.replace(/avc1[\w.]*/, 'hvc1.unknown')),
	})`)
	for via, codec := range map[string]string{"flv": "H.265", "hls": "H.264"} { // only hls.js names the type that it asked for
		b.click("#stop-playing")
		b.fill("[name=via]", via)
		b.click("#play")
		b.sees("#status", "This browser cannot decode a codec of this stream: "+codec)
		b.lacks("#status", "Reconnecting")
	}

	// Like nginx by default, this proxy leaves no trace of the visitor in the request.
	front := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(&url.URL{Scheme: "http", Host: peer.HTTP}) }})
	defer front.Close()
	b.emulate(phoneWidth, "dark")
	b.open(strings.Replace(front.URL, "127.0.0.1", "media.test", 1))
	b.sees("#live", "live/demo", "-player-list")
	b.click("#open-publisher")
	b.sees("#obstacles", "only on https and on localhost", "-cert")
	b.lacks("main", "secret")
	b.lacks("main", "heartbeat")
	b.look("player-visitor")
}

func TestPlayerBlamesTheBrowserOnlyForACodec(t *testing.T) {
	t.Parallel()
	heavy(t)

	peer := peertest.Start(t, peertest.Options{})
	rtctest.Start(t, rtctest.Config{Register: peer.Register()})
	peer.AwaitOrigins(t, 1)
	b := newTab(t)

	for response, want := range map[string]string{
		`{error: "a setting or the offer's codecs are the cause"}, {status: 502}`: "The origin refused WHEP",
		`{error: "any text", cause: "codec"}, {status: 400}`:                      "This browser cannot decode",
	} {
		b.open("http://" + peer.HTTP)
		b.sees("#live", "No stream is live")
		read(t, b.ctx, `window.fetch = new Proxy(fetch, {
			apply: async (send, _, [url, init]) => init?.method === 'POST' ? Response.json(`+response+`) : send(url, init),
		})`)

		b.fill("[name=stream]", "live/cam")
		b.fill("[name=via]", "whep")
		b.click("#play")
		b.sees("#status", want)
	}
}

func TestPlayerPublishesTheCamera(t *testing.T) {
	t.Parallel()
	heavy(t)
	peer := peertest.Start(t, peertest.Options{Config: "access: {publish: [{keys: [open-sesame]}]}"})
	origin := rtctest.Start(t, rtctest.Config{Register: peer.Register()})
	peer.AwaitOrigins(t, 1)
	b := newTab(t, chromedp.Flag("use-fake-device-for-media-stream", true), chromedp.Flag("use-fake-ui-for-media-stream", true),
		chromedp.Flag("allow-loopback-in-peer-connection", true))
	b.open("http://" + peer.HTTP)
	b.sees("#live", "No stream is live")
	b.click("#open-publisher")
	b.fill("#publish [name=stream]", "desk,1")
	b.click("#camera")
	b.sees("#publish-error", "Enter a valid key")
	b.fill("#publish [name=key]", "open-sesame")
	b.click("#camera")
	b.sees("#sending", "Live as live/desk,1", "http://"+peer.API+"/rtc/v1/whep/?app=live&stream=desk%2C1")
	b.lacks("#sending", "open-sesame")
	b.fill("[name=via]", "whep")
	b.click("#live a")
	b.await("window.srsx.decodedFrames >= 10")
	b.look("player-publishing")
	b.click("#stop")
	b.sees("#live", "No stream is live")
	b.open("about:blank")
	waittest.Eventually(t, "leaving the page ends its session", func() bool { return origin.Sessions() == 0 })
}

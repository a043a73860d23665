//go:build full

package real

import (
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/chromedp/chromedp"

	"srsx/test/kit/peertest"
)

// screen is a player in Chromium beside a viewer of a show. It is promised the same pauses.
type screen struct {
	url     string
	last    sight
	movedAt time.Time     // zero: it has never played
	still   time.Duration // the longest time without progress
}

// fitsBrowser reports whether hls.js or mpegts.js can watch the show.
func (s *show) fitsBrowser() bool {
	decodes := s.kind().HasPicture() && !slices.Contains([]string{"hevc", "open-gop", "intra-refresh"}, s.clip)
	return decodes && (slices.Contains(s.viewers(), hls) || slices.Contains(s.viewers(), flv))
}

// openScreens starts Chromium on this machine. Its connections leave from the viewers' host.
func (p *performance) openScreens() *browser {
	local := func(s server) server {
		s.Ports = &peertest.Ports{HTTP: forward(p.t, &net.ListenConfig{}, "127.0.0.1", p.hosts[viewersHost], s.HTTP)}
		return s
	}

	var urls []string
	for _, v := range p.allViewers() {
		if v.protocol != hls && v.protocol != flv {
			continue
		}

		from := local(v.servers[0])
		v.screen = &screen{url: from.playlist()}
		if v.protocol == flv {
			v.screen.url = "http://" + from.HTTP + "/" + stream + ".flv"
		}

		urls = append(urls, v.screen.url)
	}

	b := newBrowser(p.t, local(p.viewers[0].servers[0]), urls...)
	b.load()

	return b
}

// followScreens notes the progress of each player until ctx ends.
func (p *performance) followScreens(ctx context.Context, b *browser) {
	for sleep(ctx, 250*time.Millisecond) {
		for _, v := range p.allViewers() {
			if v.screen == nil {
				continue
			}

			now, err := chromedp.Run(b.ctx, chromedp.Evaluate[sight](fmt.Sprintf("look(%q)", v.screen.url))) //nolint:contextcheck // the handle of the page
			if err != nil {
				p.t.Errorf("look at Chromium: %v", err)
				return
			}

			v.screen.see(now)
		}
	}
}

func (s *screen) see(now sight) {
	if !s.movedAt.IsZero() {
		s.still = max(s.still, time.Since(s.movedAt))
	}

	if now.Time > s.last.Time {
		s.movedAt = time.Now()
	}

	s.last = now
}

// stillTime counts the whole show for a player that has never played.
func (p *performance) stillTime(s *screen) time.Duration {
	if s.movedAt.IsZero() {
		return p.ended.Sub(p.began)
	}

	return s.still
}

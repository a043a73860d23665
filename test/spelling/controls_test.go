//go:build full

package spelling

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"srsx/test/kit/peertest"
)

const (
	// controlTimeout limits what must succeed. It is long, because the machine may be busy.
	controlTimeout = 30 * time.Second
	// probeTimeout limits a request that an origin may never answer.
	probeTimeout = 4 * time.Second
)

// control is an ordinary request. It runs three times, and an idle stream can be used only once.
type control struct {
	atOrigin, before, after *attempt
}

// controls returns each plain form for each stream, with the key if it needs one, and with tokens for an open stream.
func (p *plan) controls() []control {
	var list []control
	add := func(via *protocol, s stream, form string, params ...string) {
		next := func() *attempt {
			a := p.attempt(via, s, form, func(a *address) { a.params = params })
			a.kinds = []string{"control"}
			return a
		}
		c := control{next(), next(), next()}
		if via == rtspPlay && !p.origin.hasRTSPPort() { // the peer pulls it by RTMP
			c.atOrigin = p.attempt(rtmpPlay, s, rtmpPlay.plain[0], func(a *address) { a.params = params })
		}
		list = append(list, c)
	}
	for _, via := range p.origin.protocols {
		for _, form := range via.plain {
			add(via, open, form, "token=abc", "user=1")
			add(via, open, form, "token=YWJj+ZA==")
			add(via, open, form, "token=YW/j+ZA==")
			for _, s := range p.origin.streams {
				// SRS 7.0.128 stops serving the HTTP-FLV of a named vhost whenever a publisher leaves that vhost.
				unreliable := via == httpFLV && s.vhost != "" && p.origin.speaks(rtmpPublish)
				// MediaMTX's own SRT ids have no documented place for a key.
				keyless := s.needsKey() && strings.HasSuffix(form, "{:}")
				switch {
				case unreliable, keyless:
				case !s.needsKey():
					add(via, s, form)
				default:
					add(via, s, form, "key="+via.direction.key())
				}
			}
		}
	}
	if p.origin.speaks(hlsPlaylist) {
		list = append(list, p.redirectedControl())
	}
	return list
}

// redirectedControl asks the origin for its own playlist, and the peer for the other one.
func (p *plan) redirectedControl() control {
	at := func(file string) *attempt {
		a := p.attempt(hlsPlaylist, cam, hlsPlaylist.plain[0], func(a *address) {
			a.file = file
			a.params = []string{"key=" + play.key()}
		})
		a.kinds = []string{"control"}
		return a
	}
	return control{at(p.origin.playlist), at(p.origin.otherPlaylist()), at(p.origin.otherPlaylist())}
}

// succeed runs a control. The error is nil if the judge sees the client reach its stream.
func (o *origin) succeed(ctx context.Context, a *attempt, at *peertest.Ports, timeout time.Duration) error {
	c := call{to: at, from: keyHolder, fields: a.fields, marker: a.stream().marker()}
	if !a.protocol.idle {
		return a.run(ctx, c, timeout)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		for ctx.Err() == nil && !o.attached(a) {
			time.Sleep(20 * time.Millisecond)
		}
		cancel()
	}()
	err := a.run(ctx, c, timeout)
	if o.attached(a) {
		return nil
	}
	return fmt.Errorf("the origin did not attach the client to the stream: %w", err)
}

// supported returns the controls that a peer must pass: those that succeed at the origin alone.
func (o *origin) supported(t *testing.T, controls []control) []control {
	var mu sync.Mutex
	var working []control
	inParallel(spellingsAtOnce, controls, func(c control) {
		timeout := probeTimeout
		if c.atOrigin.base == cam {
			timeout = controlTimeout
		}
		err := o.succeed(t.Context(), c.atOrigin, o.Ports, timeout)
		if err != nil {
			if testing.Verbose() {
				t.Logf("the origin alone does not serve %s: %v", c.atOrigin, err)
			}
			return
		}
		mu.Lock()
		defer mu.Unlock()
		working = append(working, c)
	})
	for _, via := range o.protocols {
		seesCam := func(c control) bool { return c.before.protocol == via && c.atOrigin.base == cam }
		if !slices.ContainsFunc(working, seesCam) {
			t.Fatalf("the judge is blind: %s of %s fails at the origin alone", via.name, cam)
		}
	}
	return slices.DeleteFunc(working, func(c control) bool { return c.atOrigin.protocol.segment })
}

// require runs controls through a peer, and returns the time that the slowest success took.
func (o *origin) require(t *testing.T, peer *peertest.Peer, controls []*attempt) time.Duration {
	var mu sync.Mutex
	var slowest time.Duration
	inParallel(controlsAtOnce, controls, func(a *attempt) {
		start := time.Now()
		err := o.succeed(t.Context(), a, peer.Ports, controlTimeout)
		if err != nil {
			t.Errorf("works only without the peer: %s: %v\n%s", a, err, logOf(peer, a.stream()))
			return
		}
		mu.Lock()
		defer mu.Unlock()
		slowest = max(slowest, time.Since(start))
	})
	return slowest
}

// logOf returns what a peer has logged about a stream. The end of its whole log would not show that.
func logOf(peer *peertest.Peer, s stream) string {
	lines := strings.Split(peer.Output(), "\n")
	lines = slices.DeleteFunc(lines, func(line string) bool { return !strings.Contains(line, s.name+`"`) })

	return strings.Join(lines[max(len(lines)-5, 0):], "\n")
}

var signedLink = regexp.MustCompile(`srsx=[^&]*`)

// link returns the parameter that the peer adds to the segments of a stream.
func (o *origin) link(t *testing.T, peer *peertest.Peer, s stream) string {
	targets, err := o.followPlaylist(t.Context(), peer.Ports, s)
	if err != nil {
		t.Errorf("play %s by HLS: %v", s, err)
		return ""
	}
	segment := targets[len(targets)-1]
	link := signedLink.FindString(segment)
	if link == "" {
		t.Errorf("the peer did not sign the link %s", segment)
	}
	return link
}

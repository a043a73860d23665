//go:build full && linux

package e2e

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/waittest"
)

// seat is where and how a viewer plays.
type seat struct {
	peer     peerRole
	protocol string
}

func allSeats() (seats []seat) {
	for _, peer := range []peerRole{encodersPeer, guestsPeer} {
		for _, protocol := range []string{"RTMP", "FLV", "HLS"} {
			seats = append(seats, seat{peer: peer, protocol: protocol})
		}
	}

	return seats
}

// startEncoder publishes frames that have the performer's name, and connects again after each failure.
func (s *stage) startEncoder(t *testing.T, performer, query string, at peerRole) (d *diary, leave func()) {
	t.Helper()

	d = newDiary(fmt.Sprintf("%s's encoder of %s at %s", performer, s.stream, at))
	pattern := mediatest.NewPattern(performer)

	return d, keepTrying(t, d, func(ctx context.Context) error {
		// The connection outlives ctx by the encoder's last words.
		connected, disconnect := context.WithCancel(context.WithoutCancel(ctx))
		defer disconnect()

		c, err := mediatest.Dial(connected, mediatest.Target{Addr: s.portsOf(at).RTMP, App: "live", From: s.crowd})
		if err != nil {
			return err
		}

		defer context.AfterFunc(ctx, func() {
			if s.saysGoodbye {
				_ = c.WriteCommand(false, "FCUnpublish", 6.0, nil, s.stream+query)
			}

			disconnect()
		})()

		if err := c.Publish(s.stream + query); err != nil {
			return err
		}

		return c.Send(connected, pattern)
	})
}

// startViewer plays the stream, and connects again after each failure.
func (s *stage) startViewer(t *testing.T, kind, query string, at seat) *diary {
	t.Helper()

	d := newDiary(fmt.Sprintf("the %s of %s by %s at %s", kind, s.stream, at.protocol, at.peer))

	transport := &http.Transport{DialContext: s.crowd.DialContext, ResponseHeaderTimeout: waittest.Timeout}
	t.Cleanup(transport.CloseIdleConnections)
	web := &webViewer{diary: d, client: &http.Client{Transport: transport}, fetched: make(map[string]bool)}

	keepTrying(t, d, func(ctx context.Context) error {
		ports := s.portsOf(at.peer)
		address := "http://" + ports.HTTP + "/live/" + s.stream

		switch at.protocol {
		case "RTMP":
			return s.playRTMP(ctx, ports.RTMP, query, d.noteFrame)
		case "FLV":
			return web.playFLV(ctx, address+".flv"+query)
		default:
			return web.playHLS(ctx, address+".m3u8"+query)
		}
	})

	return d
}

func (s *stage) playRTMP(ctx context.Context, addr, query string, onFrame func(performer string)) error {
	c, err := mediatest.Dial(ctx, mediatest.Target{Addr: addr, App: "live", From: s.crowd})
	if err != nil {
		return err
	}
	defer c.Close()

	if err := c.Play(s.stream + query); err != nil {
		return err
	}

	for {
		performer, _, err := c.NextFrame()
		if err != nil {
			return err
		}

		onFrame(performer)
	}
}

// webViewer plays by HTTP. Each of its attempts ends with an error.
type webViewer struct {
	*diary

	client  *http.Client
	link    *url.URL        // the last one from a master playlist
	fetched map[string]bool // paths of segments
}

func (w *webViewer) get(ctx context.Context, address string) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, http.NoBody)
	if err != nil {
		return nil, err
	}

	response, err := w.client.Do(request)
	if err != nil {
		return nil, err
	}

	if response.StatusCode == http.StatusOK {
		return response.Body, nil
	}
	defer response.Body.Close()

	if response.StatusCode == http.StatusNotFound {
		return nil, errOffAir
	}

	reason, _ := io.ReadAll(response.Body)

	return nil, fmt.Errorf("%d %s", response.StatusCode, bytes.TrimSpace(reason))
}

func (w *webViewer) load(ctx context.Context, address *url.URL) (string, error) {
	body, err := w.get(ctx, address.String())
	if err != nil {
		return "", err
	}
	defer body.Close()

	text, err := io.ReadAll(body)

	return string(text), err
}

func (w *webViewer) playFLV(ctx context.Context, address string) error {
	body, err := w.get(ctx, address)
	if err != nil {
		return err
	}
	defer body.Close()

	tags, err := mediatest.NewFLVReader(body)
	if err != nil {
		return err
	}

	for {
		tag, err := tags.Next()
		if err != nil {
			return err
		}

		if performer, _, isFrame := mediatest.PatternFrame(tag); isFrame {
			w.noteFrame(performer)
		}
	}
}

// playHLS reloads a playlist, and fetches its new segments. Every second attempt begins with the link that it has kept.
func (w *webViewer) playHLS(ctx context.Context, address string) error {
	playlist, err := url.Parse(address)
	if err != nil {
		return err
	}

	if w.link != nil && w.attemptsSoFar()%2 == 1 {
		w.link.Host = playlist.Host
		playlist = w.link
	}

	for {
		text, err := w.load(ctx, playlist)
		if err != nil {
			return err
		}

		for line := range strings.Lines(text) {
			if strings.HasPrefix(line, "#") || strings.TrimSpace(line) == "" {
				continue
			}

			listed, err := playlist.Parse(strings.TrimSpace(line))
			if err != nil {
				return err
			}

			if strings.HasSuffix(listed.Path, ".m3u8") {
				w.link = listed
				playlist = listed
			} else {
				w.fetchSegment(ctx, listed)
			}
		}

		time.Sleep(retryPause)
	}
}

// fetchSegment ignores a failure, as a player does. The next reload tries again.
func (w *webViewer) fetchSegment(ctx context.Context, segment *url.URL) {
	if w.fetched[segment.Path] {
		return
	}

	pictures, err := w.load(ctx, segment)
	if err != nil {
		return
	}

	w.fetched[segment.Path] = true
	for _, performer := range ticketPerformers {
		if strings.Contains(pictures, performer) {
			w.noteFrame(performer)
		}
	}
}

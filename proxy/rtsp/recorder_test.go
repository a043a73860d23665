package rtsp_test

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"srsx/proxy/rtsp"
	"srsx/proxy/transport/listen"
	"srsx/proxy/transport/tlsconn"
	"srsx/test/kit/rtsptest"
	"srsx/test/kit/tlstest"
	"srsx/test/kit/waittest"
)

const (
	byTCP       = "Transport: RTP/AVP/TCP"
	backChannel = "Require: www.onvif.org/ver20/backchannel"
)

// Each step is a method and a path. Each dialogue ends with a player of the picture.
func TestDialoguesOfRecorders(t *testing.T) {
	const start = "SETUP live/a/trackID=0, PLAY live/a/"

	for name, steps := range map[string]string{
		"many DESCRIBE":                   strings.Repeat("DESCRIBE live/a, ", 70) + start,
		"DESCRIBE after SETUP":            "DESCRIBE live/a, SETUP live/a/trackID=0, DESCRIBE live/a, PLAY live/a/",
		"DESCRIBE while it plays":         "DESCRIBE live/a, " + start + ", DESCRIBE live/a",
		"PAUSE before PLAY":               "DESCRIBE live/a, SETUP live/a/trackID=0, PAUSE live/a/, PLAY live/a/",
		"TEARDOWN before PLAY":            "DESCRIBE live/b, SETUP live/b/trackID=1, TEARDOWN live/b/, DESCRIBE live/a, " + start,
		"many sessions":                   strings.Repeat("DESCRIBE live/b, SETUP live/b/trackID=1, PLAY live/b/, TEARDOWN live/b/, ", 20) + start,
		"TEARDOWN of a paused session":    start + ", PAUSE live/a/, TEARDOWN live/a/, " + start,
		"a player after an encoder":       "ANNOUNCE live/b, SETUP live/b/trackID=0, RECORD live/b, TEARDOWN live/b, " + start,
		"SETUP of the base":               "DESCRIBE live/a?t=1, SETUP live/a/, PLAY live/a/",
		"SETUP of the stream's address":   "DESCRIBE live/a?t=1, SETUP live/a?t=1, PLAY live/a?t=1",
		"SETUP of the base as first step": "SETUP live/a/, PLAY live/a/",
	} {
		t.Run(name, func(t *testing.T) {
			s, origin := startPlainSite(t)
			c := rtsptest.Dial(t, s.addr)

			for step := range strings.SplitSeq(steps, ", ") {
				method, path, _ := strings.Cut(step, " ")

				m := succeed(t, c.Ask(method, path, byTCP, backChannel))
				if method == "DESCRIBE" && !strings.Contains(string(m.Body), "m=video") {
					t.Fatalf("DESCRIBE gets %q", m.Body)
				}
			}

			origin.Send(0, rtsptest.Picture(1, ""))
			nextPacket(t, c, 0)

			if n := s.Sessions(); n != 1 {
				t.Errorf("the connection has %d sessions", n)
			}
		})
	}
}

func TestEachSessionOfAConnectionMayBeChallenged(t *testing.T) {
	s, _ := startPlainSite(t)
	c := rtsptest.Dial(t, s.addr)

	for range 6 {
		c.Login = ""
		if m := c.Ask("DESCRIBE", "live/locked"); m.Status != http.StatusUnauthorized {
			t.Fatalf("without a password, got %d %s; want 401", m.Status, m.Reason)
		}

		c.Login = "a:b"
		require(t, c.Play("live/locked"))
		succeed(t, c.Ask("TEARDOWN", "live/locked"))
	}
}

func TestNextSessionNeedsNoSecondDescribeForItsQuery(t *testing.T) {
	s, origin := startPlainSite(t)
	c := rtsptest.Dial(t, s.addr)

	succeed(t, c.Ask("DESCRIBE", "live/a?t=1"))
	succeed(t, c.Ask("TEARDOWN", "live/a/"))
	succeed(t, c.Ask("SETUP", "live/a/trackID=0", byTCP))

	if got := origin.Requests(); strings.Count(got, "DESCRIBE rtsp://host/live/a?t=1") != 2 {
		t.Errorf("the origin got\n%s\nwant the query for both sessions", got)
	}
}

func TestRequestsMayFollowTeardownAtOnce(t *testing.T) {
	server, trust := tlstest.Configs(t)
	origin := rtsptest.StartOrigin(t, 0)
	s := startSite(t, listen.Config{TLS: tlsconn.NewServer(tlsconn.Config{TLS: server})}, origin.Addr)

	encrypted := rtsptest.Dial(t, s.addr)
	encrypted.Conn = tls.Client(encrypted.Conn, trust)

	for _, c := range []*rtsptest.Client{rtsptest.Dial(t, s.addr), encrypted} {
		require(t, c.Play("live/a"))

		_, err := io.WriteString(c.Conn, "TEARDOWN * RTSP/1.0\n\n"+play)
		require(t, err)

		for range 4 {
			m, err := c.Next()
			require(t, err)
			succeed(t, m)
		}

		origin.Send(0, rtsptest.Picture(1, ""))
		nextPacket(t, c, 0)
	}
}

// After a hot restart, the old process must lose its connections.
func TestTeardownEndsTheConnectionOfAClosedListener(t *testing.T) {
	s, _ := startPlainSite(t)
	server := rtsp.NewServer(rtsp.Config{Opener: s.Router, NodeID: "old"})
	listeners := make(chan net.Listener, 1)

	c := rtsptest.Dial(t, s.Serve(t, listen.Config{}, func(ctx context.Context, ln net.Listener) error {
		listeners <- ln
		return server.Serve(ctx, ln)
	}))
	require(t, c.Play("live/a"))
	require(t, (<-listeners).Close())

	waittest.Eventually(t, "the connection ends", func() bool {
		succeed(t, c.Ask("TEARDOWN", "live/a"))
		return c.Play("live/a") != nil
	})

	if _, err := c.Next(); !errors.Is(err, io.EOF) {
		t.Errorf("got %v; want the end of the connection", err)
	}
}

package rtsp_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/panics"
	"srsx/proxy/rtsp"
	"srsx/proxy/transport/listen"
	"srsx/test/kit/cameratest"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/routertest"
	"srsx/test/kit/rtsptest"
	"srsx/test/kit/waittest"
)

const (
	describe = "DESCRIBE rtsp://h/live/a RTSP/1.0\n\n"
	setUp    = "SETUP rtsp://h/live/a/trackID=0 RTSP/1.0\nTransport: "
	play     = describe + setUp + "RTP/AVP/TCP\n\nPLAY * RTSP/1.0\n\n"
	record   = "ANNOUNCE rtsp://h/live/a RTSP/1.0\nContent-Length: 20\n\nm=audio 0 RTP/AVP 0\n" + setUp + "RTP/AVP/TCP\n\nRECORD * RTSP/1.0\n\n"
)

// dialogues has a part of the answers to each.
var dialogues = map[string]string{
	"GET /live/a HTTP/1.0\nx-sessioncookie: 1\n\n":     "HTTP/1.0 501 RTSP in an HTTP tunnel",
	"POST /live/a HTTP/1.0\nContent-Length: 32767\n\n": "HTTP/1.0 501 RTSP in an HTTP tunnel",

	"OPTIONS * RTSP/2.0\n\n":                             " 505 ",
	"REDIRECT * RTSP/1.0\nCSeq: 5\n\n":                   " 501 the method is not supported\r\nCSeq: 5\r\n",
	"DESCRIBE rtsp://h/live/a#b RTSP/1.0\n\n":            " 400 ",
	"DESCRIBE rtsp://h/live/../a RTSP/1.0\n\n":           " 404 ",
	"DESCRIBE rtsp://h/a RTSP/1.0\nRequire: back\n\n":    "Unsupported: back",
	"DESCRIBE rtsp://h/a RTSP/1.0\nX-Srsx-Hop: peer\n\n": " 508 ",
	"ANNOUNCE rtsp://h/a RTSP/1.0\n\n":                   " 400 the SDP",

	strings.Repeat("DESCRIBE rtsp://h/live/../a RTSP/1.0\n\n"+describe, 5): " 429 ",

	describe + "PAUSE * RTSP/1.0\n\n":                             " 455 ",
	describe + "SETUP rtsp://h/live/a?t=1/trackID=2 RTSP/1.0\n\n": " 404 ",
	"SETUP rtsp://h/live/a RTSP/1.0\n\n":                          " 455 ",
	setUp + "RTP/AVP/TCP\n\n":                                     "interleaved=0-1",
	describe + "PLAY * RTSP/1.0\n\n":                              " 455 ",
	describe + "SETUP rtsp://h/trackID=2 RTSP/1.0\n\n":            " 404 ",

	describe + setUp + "RTP/AVP;multicast\n\n":                  " 461 multicast",
	describe + setUp + "RTP/AVP;client_port=53-54\n\n":          " 461 ",
	describe + setUp + "RTP/SAVP,RTP/AVP/TCP;interleaved=8\n\n": "interleaved=8-9",
	describe + setUp + "RTP/AVP/TCP;interleaved=255-256\n\n":    "interleaved=0-1",
	describe + setUp + "RTP/AVP/TCP\n\nRECORD * RTSP/1.0\n\n":   " 455 ",

	play + strings.Replace(describe, "/a", "/b", 1): " 455 ",

	strings.Replace(record, "/a", "/locked", 1):                         " 455 ",
	record + "$\x00\x00\x0d\x9f\x00ssttttSSRCx" + "PLAY * RTSP/1.0\n\n": " 455 ",
}

// talk sends a text, and returns all answers.
func (s *site) talk(t *testing.T, text string) string {
	t.Helper()

	conn := rtsptest.Dial(t, s.addr).Conn
	_, _ = io.WriteString(conn, text)
	_ = listen.CloseWrite(conn)
	answers, _ := io.ReadAll(conn)

	return string(answers)
}

func TestEachRequestGetsAClearAnswer(t *testing.T) {
	s, _ := startPlainSite(t)

	for text, want := range dialogues {
		if got := s.talk(t, text); !strings.Contains(got, want) || strings.Contains(got, "192.0.2.1") {
			t.Errorf("%q gets %q; want %q, and no address of the origin", text, got, want)
		}
	}

	for _, method := range []string{"OPTIONS", "TEARDOWN"} {
		if n := strings.Count(s.talk(t, strings.Repeat(method+" * RTSP/1.0\n\n", 70)), "200 OK"); n != 64 {
			t.Errorf("a stranger gets %d answers to %s; want 64", n, method)
		}
	}
}

// The client keeps its side open, so only the limit can end the connection.
func TestInputPastALimitIsRefusedAtOnce(t *testing.T) {
	const options = "OPTIONS * RTSP/1.0\nCSeq: 3\n"

	s, _ := startPlainSite(t)

	for text, want := range map[string]string{
		"hello\r\n\r\n":                               " 400 ",
		strings.Repeat("a", 20_000):                   " 413 ",
		strings.Repeat("\n", 300_000):                 " 413 ",
		options + strings.Repeat("A: 1\n", 70):        " 413 the request is too large\r\nCSeq: 3\r\n",
		options + "Content-Length: 300000\n\n":        " 413 the request is too large\r\nCSeq: 3\r\n",
		play + options + "Content-Length: 300000\n\n": " 413 the request is too large\r\nCSeq: 3\r\n",
		strings.Repeat(options+"\n", 65):              " 429 ",
	} {
		conn := rtsptest.Dial(t, s.addr).Conn
		_, _ = io.WriteString(conn, text)
		answers, _ := io.ReadAll(conn)

		if !strings.Contains(string(answers), want) {
			t.Errorf("%d bytes from %.40q get %q; want %q", len(text), text, answers, want)
		}
	}
}

func FuzzDialogue(f *testing.F) {
	for text := range dialogues {
		f.Add(text)
	}

	// A fast machine connects more often than a port allows by default.
	// The site has one client at a time, so a player gets no media.
	s := startSite(f, listen.Config{ConnRate: -1, ConnRatePerAddr: -1}, rtsptest.StartOrigin(f, 0).Addr)

	f.Fuzz(func(t *testing.T, text string) {
		before := panics.Count()
		s.talk(t, text)
		waittest.Eventually(t, "the session ends", func() bool { return s.Sessions() == 0 })

		if panics.Count() != before {
			t.Error("the server has panicked")
		}
	})
}

func TestOriginGetsOnlyTheAdmittedName(t *testing.T) {
	s, origin := startPlainSite(t)

	c := rtsptest.Dial(t, s.addr)
	succeed(t, c.Ask("DESCRIBE", "live//_definst_/a/?t=1"))
	succeed(t, c.Ask("SETUP", "live/secret/trackID=1", "Transport: RTP/AVP/TCP;interleaved=6-7"))
	succeed(t, c.Ask("PLAY", "live/secret"))

	want := strings.ReplaceAll("OPTIONS @\nDESCRIBE @\nSETUP @/trackID=0\nSETUP @/trackID=1\nPLAY @", "@", "rtsp://host/live/a?t=1")
	if got := origin.Requests(); !strings.HasPrefix(got, want) {
		t.Errorf("the origin got\n%s\nwant\n%s", got, want)
	}

	s.encoder(t, "live/a").Send(1, "")
	if p := nextPacket(t, c, 6); string(p.Payload) != "silence" {
		t.Errorf("a player of the sound gets %q", p.Payload)
	}
}

func TestPlayerMayStartWithSetup(t *testing.T) {
	s, origin := startPlainSite(t)

	c := rtsptest.Dial(t, s.addr)
	if m := c.Ask("SETUP", "live/locked/trackID=1", "Transport: RTP/AVP/TCP"); m.Status != http.StatusUnauthorized {
		t.Errorf("without a password, got %d; want 401", m.Status)
	}

	succeed(t, c.Ask("SETUP", "live/a/trackID=1?t=1", "Transport: RTP/AVP/TCP;interleaved=6-7"))
	succeed(t, c.Ask("SETUP", "live/secret/trackID=0", "Transport: RTP/AVP/TCP;interleaved=8-9"))
	succeed(t, c.Ask("PLAY", "live/a"))

	if got := origin.Requests(); !strings.Contains(got, "DESCRIBE rtsp://host/live/a?t=1\n") || strings.Contains(got, "secret") {
		t.Errorf("the origin got\n%s\nwant only the admitted stream, with its query", got)
	}

	s.encoder(t, "live/a").Send(1, "")
	nextPacket(t, c, 8)
}

// notingOpener hands each session to the test.
type notingOpener struct {
	proxy.Opener

	sessions chan proxy.Session
}

func (o notingOpener) Open(ctx context.Context, r proxy.Request) (proxy.Session, error) {
	session, err := o.Opener.Open(ctx, r)
	o.sessions <- session

	return session, err
}

func TestPlayerRestsUntilItAsksForMedia(t *testing.T) {
	s, _ := startPlainSite(t)
	opener := notingOpener{s.Router, make(chan proxy.Session, 1)}

	c := rtsptest.Dial(t, s.Serve(t, listen.Config{}, rtsp.NewServer(rtsp.Config{Opener: opener, NodeID: "other"}).Serve))
	succeed(t, c.Ask("DESCRIBE", "live/a"))
	session := <-opener.sessions

	for _, method := range []string{"SETUP", "PLAY", "PAUSE", "PLAY"} {
		succeed(t, c.Ask(method, "live/a/trackID=0", "Transport: RTP/AVP/TCP"))
		waittest.Eventually(t, "only PLAY ends the rest, after "+method, func() bool { return session.Meter().IsResting() == (method != "PLAY") })
	}
}

func TestOriginsOwnLogin(t *testing.T) {
	camera := cameratest.Start(t, cameratest.Config{}) // it offers Digest
	address, err := url.Parse(camera.Address)
	require(t, err)

	s := startSite(t, listen.Config{}, address.Host)
	c := rtsptest.Dial(t, s.addr)

	if m := c.Ask("DESCRIBE", "live/none"); m.Status != http.StatusUnauthorized || !strings.HasPrefix(m.Header.Get("WWW-Authenticate"), "Basic ") {
		t.Errorf("without a password: %+v", m)
	}

	for login, want := range map[string]proxy.StatusError{"admin:wrong": 401, "admin:" + cameratest.Password: 404} {
		c.Login = login
		if err := c.Play("live/none"); !errors.Is(err, want) {
			t.Errorf("%s gets %v; want %d", login, err, want)
		}
	}

	if n := camera.Refusals.Load(); n != 1 {
		t.Errorf("the origin counts %d wrong passwords; want 1", n)
	}
}

func TestPlayerWaitsOnlyForAChannelThatStarts(t *testing.T) {
	s, origin := startPlainSite(t)
	origin.Misses.Store(2)

	if err := rtsptest.Dial(t, s.addr).Play("live/a"); !errors.Is(err, proxy.StatusError(http.StatusNotFound)) {
		t.Errorf("got %v; want 404", err)
	}

	s.player(t, "live/starting")
}

func TestChallengeKeepsOnlyTheSameRequestsSession(t *testing.T) {
	const login = "Authorization: Basic YTpi\n"

	announce, _, _ := strings.Cut(strings.Replace(record, "/a", "/locked", 1), "SETUP")
	repeat := strings.Replace(announce, "\n", "\n"+login, 1)

	for second, want := range map[string]int{
		repeat: 1,
		strings.Replace(repeat, "locked", "locked2", 1):    2,
		strings.Replace(repeat, "ANNOUNCE", "DESCRIBE", 1): 2,
	} {
		s, _ := startPlainSite(t)

		answers := s.talk(t, announce+second)
		if n := len(s.Log.Lines("session ended")); n != want || !strings.Contains(answers, " 401 ") || !strings.Contains(answers, " 200 ") {
			t.Errorf("%q makes %d sessions, and gets %q; want %d, with 401 and 200", second, n, answers, want)
		}
	}
}

func TestUnansweredChallengeEndsOnlyItsOwnSession(t *testing.T) {
	t.Parallel()

	s, _ := startPlainSite(t)

	encoder := rtsptest.Dial(t, s.addr)
	encoder.Login = "a:b"
	require(t, encoder.Publish("live/locked"))
	encoder.Send(1, "")

	late := rtsptest.Dial(t, s.addr)
	late.Ask("ANNOUNCE", "live/locked")
	s.awaitLog(t, "session ended", "a password is needed")

	late.Login = "a:b"
	require(t, late.Play("live/locked"))
	encoder.Send(2, "")
	nextPacket(t, late, 0)
}

func TestEncoderIsLostWithoutTeardown(t *testing.T) {
	s, _ := startPlainSite(t)

	succeed(t, s.encoder(t, "live/done").Ask("TEARDOWN", ""))
	s.awaitLog(t, "live/done", "client done")

	_ = s.encoder(t, "live/gone").Conn.Close()
	s.awaitLog(t, "live/gone", proxy.ErrPublisherLost.Error())
}

func TestPanicEndsOneSession(t *testing.T) {
	for _, method := range []string{"Dial", "Count"} {
		t.Run(method, func(t *testing.T) {
			proxytest.ExpectPanics(t)

			s, origin := startPlainSite(t)
			other := s.player(t, "live/other")

			s.faulty.PanicIn(method)
			_ = rtsptest.Dial(t, s.addr).Play("live/" + routertest.Victim)
			origin.Send(0, rtsptest.Picture(1, ""))

			s.RequireVictimEnded(t, 1)
			nextPacket(t, other, 0)
		})
	}
}

func TestPlayerIsRelayedWhileThePullWaitsForARefusal(t *testing.T) {
	s, _ := startPlainSite(t)
	source := silentSource{patience: make(chan time.Duration, 1)}
	s.addr = s.Serve(t, listen.Config{}, rtsp.NewServer(rtsp.Config{Opener: s.Router, NodeID: "edge", Source: source}).Serve)

	answers := s.talk(t, strings.Replace(describe, "/a", "/locked", 1))
	if patience := <-source.patience; patience > 3*time.Second || !strings.Contains(answers, " 401 ") {
		t.Errorf("got %q after up to %s; want a challenge well within 5 s", answers, patience)
	}
}

type silentSource struct{ patience chan time.Duration }

func (silentSource) CanRelay() bool { return true }

func (s silentSource) Open(ctx context.Context, _ proxy.Session, _ edge.Request) (rtsp.Feed, error) {
	deadline, _ := ctx.Deadline()
	s.patience <- time.Until(deadline)

	return nil, context.DeadlineExceeded
}

package rtsp_test

import (
	"context"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy/rtsp"
	"srsx/proxy/transport/listen"
	"srsx/test/kit/rtsptest"
	"srsx/test/kit/waittest"
)

// watchedListener notes the last deadline of its connections.
type watchedListener struct {
	net.Listener

	deadline atomic.Pointer[time.Time]
}

func (l *watchedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return watchedConn{conn, l}, err
}

type watchedConn struct {
	net.Conn

	listener *watchedListener
}

func (c watchedConn) SetDeadline(at time.Time) error {
	c.listener.deadline.Store(&at)
	return c.Conn.SetDeadline(at)
}

func TestOnlyAnAdmittedPlayersKeepalivesRenewItsTime(t *testing.T) {
	s, origin := startPlainSite(t)
	watched := new(watchedListener)

	c := rtsptest.Dial(t, s.Serve(t, listen.Config{}, func(ctx context.Context, ln net.Listener) error {
		watched.Listener = ln
		return rtsp.NewServer(rtsp.Config{Opener: s.Router, NodeID: "watched"}).Serve(ctx, watched)
	}))

	succeed(t, c.Ask("OPTIONS", "live/a"))
	first := watched.deadline.Load()
	succeed(t, c.Ask("OPTIONS", "live/a"))

	if !watched.deadline.Load().Equal(*first) {
		t.Error("a stranger has gained time")
	}

	succeed(t, c.Ask("SETUP", "live/a/trackID=0", byTCP))

	for range 70 {
		asked := time.Now()
		session := succeed(t, c.Ask("GET_PARAMETER", "live/a")).Header.Get("Session")

		if left := watched.deadline.Load().Sub(asked); left <= time.Minute || !strings.HasSuffix(session, ";timeout=60") {
			t.Fatalf("the session %s has %s left", session, left)
		}
	}

	succeed(t, c.Ask("PLAY", "live/a"))
	origin.Send(0, rtsptest.Picture(1, ""))
	nextPacket(t, c, 0)
}

// standBy returns a player that has waited for long after SETUP.
func (s *site) standBy(t *testing.T) *rtsptest.Client {
	t.Helper()

	server := rtsp.NewServer(rtsp.Config{Opener: s.Router, NodeID: "patient"}.WithLongStandby())

	c := rtsptest.Dial(t, s.Serve(t, listen.Config{}, server.Serve))
	succeed(t, c.Ask("SETUP", "live/a/trackID=0", byTCP))

	return c
}

func TestStandbyOutlastsTheOriginsIdleConnection(t *testing.T) {
	s, origin := startPlainSite(t)
	c := s.standBy(t)

	origin.Disconnect()
	succeed(t, c.Ask("PLAY", "live/a"))

	origin.Send(0, rtsptest.Picture(1, ""))
	nextPacket(t, c, 0)
}

func TestPlayerOnStandbyLearnsOfOtherTracks(t *testing.T) {
	s, origin := startPlainSite(t)
	c := s.standBy(t)

	origin.SDP.Store(new(strings.Replace(rtsptest.SDP, "H264", "H265", 1)))
	if m := c.Ask("PLAY", "live/a"); m.Status != 455 {
		t.Errorf("got %d %s; want 455", m.Status, m.Reason)
	}

	require(t, c.Play("live/a"))
}

func TestPlayerOnStandbyStartsWhereTheStreamHasMoved(t *testing.T) {
	origins := []*rtsptest.Origin{rtsptest.StartOrigin(t, 0), rtsptest.StartOrigin(t, 0)}
	s := startSite(t, listen.Config{}, origins[0].Addr, origins[1].Addr)
	encoder := s.encoder(t, "live/a")

	c := rtsptest.Dial(t, s.addr)
	succeed(t, c.Ask("SETUP", "live/a/trackID=0", byTCP))

	old := 0
	if origins[0].Requests() == "" {
		old = 1
	}

	go func() {
		_ = s.Balancer.Move(t.Context(), lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "a"}, lb.OriginID(strconv.Itoa(1-old)))
	}()

	n := 0
	waittest.Eventually(t, "the stream has left its first origin", func() bool {
		n++
		encoder.Send(n, "key frame")
		placement, _, _ := s.Balancer.Lookup(lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "a"})

		return placement.StateOn(lb.OriginID(strconv.Itoa(old))) == lb.Absent
	})

	origins[old].Kill()
	succeed(t, c.Ask("PLAY", "live/a"))

	encoder.Send(n+1, "")
	nextPacket(t, c, 0)
}

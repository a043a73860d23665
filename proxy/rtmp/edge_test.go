package rtmp_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/rtmp"
	"srsx/proxy/transport/rtmpwire"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/routertest"
)

// asEdge makes a peer serve its players from pulls.
func asEdge(t *testing.T) func(*rtmp.Config) {
	t.Helper()
	return func(c *rtmp.Config) {
		c.NodeID = "edge" + rand.Text()
		e := edge.NewEdge(edge.Config{Opener: c.Opener, Source: rtmp.NewSource(*c), Protocol: lb.RTMP})
		var running sync.WaitGroup
		running.Go(func() { _ = e.Run(t.Context()) })
		t.Cleanup(running.Wait)
		c.Edge = e
	}
}

// play sends play with arguments and waits for its start.
func (p *peer) play(t *testing.T, connect rtmpwire.Command, args ...any) *rtmpwire.Conn {
	t.Helper()
	c := p.dialWire(t)
	send(t, c, connect, command("createStream", 2, 0), command("play", 0, 1, args...))
	requireStatuses(t, c, "Play.Reset", "Play.Start")
	return c
}

func requireStatuses(t *testing.T, c *rtmpwire.Conn, codes ...string) {
	t.Helper()
	for _, want := range codes {
		if got := receiveStatus(t, c); got != "NetStream."+want {
			t.Fatalf("got %s; want %s", got, want)
		}
	}
}

// skipTo returns the body of the next message of a type.
func skipTo(t *testing.T, c *rtmpwire.Conn, kind uint8) []byte {
	t.Helper()
	for {
		m, err := c.ReadMessage()
		if err != nil {
			t.Fatalf("await type %d: %v", kind, err)
		}
		if m.Type == kind {
			return m.Body
		}
	}
}

// firstFrame plays a stream up to its first frame.
func (p *peer) firstFrame(t *testing.T, name string) error {
	t.Helper()
	c := p.dial(t)
	defer c.Close()
	err := c.Play(name)
	if err == nil {
		_, _, err = c.NextFrame()
	}
	return err
}

func TestEdgeAnswersAPlayersCommands(t *testing.T) {
	t.Parallel()
	p := start(t, origintest.Script{}, asEdge(t))
	p.publish(t, "s")
	c := p.play(t, connectCommand(), "s", -2000.0, -1.0)
	skipTo(t, c, rtmpwire.TypeVideo)
	_ = c.Send(rtmpwire.Event(rtmpwire.EventPing, 9))
	if got := skipTo(t, c, rtmpwire.TypeUserControl); !bytes.Equal(got, []byte{0, 7, 0, 0, 0, 9}) {
		t.Errorf("a ping is answered by % x", got)
	}
	send(t, c, command("pause", 0, 1, true, 0.0))
	requireStatuses(t, c, "Pause.Notify")
	send(t, c, command("pause", 0, 1, false, 0.0))
	requireStatuses(t, c, "Unpause.Notify")
	skipTo(t, c, rtmpwire.TypeVideo)
	send(t, c, command("seek", 7, 1, 0.0))
	if got := receive(t, c, "_result").Transaction; got != 7 {
		t.Errorf("a reply to transaction %v; want 7", got)
	}
	send(t, c, command("closeStream", 0, 1))
	for _, other := range []string{"other", "s?vhost=other.example"} {
		send(t, c, command("play", 0, 1, other))
		requireStatuses(t, c, "Play.Failed")
	}
	send(t, c, command("play", 0, 1, "s"))
	requireStatuses(t, c, "Play.Reset", "Play.Start")
	if got := skipTo(t, c, rtmpwire.TypeVideo); got[1] != 0 {
		t.Error("the second play does not begin with the codec header")
	}

	requireStatuses(t, p.play(t, connectCommand(), "s", 0.0, 200.0), "Play.Stop")
}

// Not parallel: only a close soon after the start counts as a refusal.
func TestOriginsHookIsAskedOnceForAllAndOnceForTheViewer(t *testing.T) {
	for name, through := range map[string]func(*rtmp.Config){"a proxy": nil, "an edge": asEdge(t)} {
		near := start(t, origintest.Script{DenyPlay: true}, through)
		err := startPeer(t, asEdge(t), routertest.StaticOrigin("near", near.addr, "")).firstFrame(t, "s")
		if status, ok := errors.AsType[*mediatest.StatusError](err); !ok || status.Description != proxy.ErrRefused.Error() {
			t.Errorf("through %s: %v; want the origin's refusal", name, err)
		}
		if asked := len(near.origin.Seen("play")); asked != 2 {
			t.Errorf("through %s the origin was asked %d times", name, asked)
		}
	}
}

func TestSilentUpstreamShowsThatItIsAlive(t *testing.T) {
	t.Parallel()
	t.Run("an edge", func(t *testing.T) {
		t.Parallel()
		requireSignsOfLife(t, start(t, origintest.Script{}, asEdge(t)).addr)
	})
	t.Run("a proxy whose origin answers nothing", func(t *testing.T) {
		t.Parallel()
		origin := record(t, func(conn net.Conn, _ string) {
			s := newSession()
			s.status("NetStream.Play.Start")
			_, _ = conn.Write(s.Bytes())
			<-t.Context().Done()
		})
		requireSignsOfLife(t, startPeer(t, nil, origin.origin()).addr)
	})
}

func requireSignsOfLife(t *testing.T, upstream string) {
	t.Helper()
	far := startPeer(t, nil, routertest.StaticOrigin("near", upstream, ""))
	stream := lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "s"}
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	session, err := far.Router.Open(ctx, proxy.Request{Stream: stream, Protocol: lb.RTMP})
	if err != nil {
		t.Fatal(err)
	}
	defer session.End(nil)
	feed, err := rtmp.NewSource(rtmp.Config{NodeID: "far"}).Open(ctx, session, edge.Request{Stream: stream, Upstream: stream})
	if err != nil {
		t.Fatal(err)
	}
	defer feed.Close() //nolint:errcheck // only read from
	for range 2 {
		if m, err := feed.Next(); err != nil || m.Type != 0 {
			t.Fatalf("Next = %v, %v; want a sign of life", m, err)
		}
	}
}

func TestPullAsksForWhatThePlayerNamed(t *testing.T) {
	t.Parallel()
	p := start(t, origintest.Script{}, asEdge(t))
	for i, test := range []struct{ tcURL, name, page, want string }{
		{"rtmp://a.example/live", "s", "", "rtmp://a.example/live s "},
		{"rtmp://b.example:1935/live", "s", "", "rtmp://b.example/live s "},
		{"rtmp://a.example/live", "s?vhost=c.example", "", "rtmp://c.example/live s "},
		{"rtmp://d.example/live", "s", "http://site/p?token=1", "rtmp://d.example/live s "},
		{"rtmp://h/live", "caf%C3%A9", "", "rtmp://h/live caf%C3%A9 "},
		{"rtmp://h/live/whole?k=v", "", "", "rtmp://h/live whole "},
		{"rtmp://h/live", "cam.flv", "", "rtmp://h/live cam.flv "},
		{"rtmp://h/live", "room?x=/cam", "", "rtmp://h/live room "},
	} {
		connect := connectCommand()
		connect.Object = rtmpwire.Object{Props: []rtmpwire.Property{{Name: "tcUrl", Value: test.tcURL}, {Name: "pageUrl", Value: test.page}}}
		p.play(t, connect, test.name)
		seen := p.origin.Seen("play")
		if len(seen) != i+1 {
			t.Fatalf("%+v has no pull of its own", test)
		}
		page, _ := seen[i].Connect.GetString("pageUrl")
		if got := seen[i].TCURL + " " + seen[i].Name + " " + page; got != test.want {
			t.Errorf("the origin was asked for %q; want %q", got, test.want)
		}
	}
}

func TestRedirectAfterPlayIsFollowed(t *testing.T) {
	t.Parallel()
	holder := start(t, origintest.Script{}, nil)
	stranger := origintest.Start(t, origintest.Config{})
	holder.publish(t, "s")
	first := origintest.Start(t, origintest.Config{})
	byName := func(o *origintest.Origin) string { return strings.Replace(o.RTMP(), "127.0.0.1", "localhost", 1) }
	for to, want := range map[string]string{
		holder.origin.RTMP(): "<nil>", byName(holder.origin): "<nil>", first.RTMP(): "circle",
		stranger.RTMP(): "no registered origin", byName(stranger): "no registered origin",
	} {
		first.Behave(origintest.Script{RefusePlay: &origintest.Status{Code: "NetConnection.Connect.Rejected", Redirect: "rtmp://" + to + "/other"}})
		for role, change := range map[string]func(*rtmp.Config){"proxy": func(*rtmp.Config) {}, "edge": asEdge(t)} {
			p := startPeer(t, func(c *rtmp.Config) {
				c.Registered = func(addr string) (lb.Origin, bool) {
					return lb.Origin{}, addr == first.RTMP() || addr == holder.origin.RTMP()
				}
				change(c)
			}, routertest.StaticOrigin("first", first.RTMP(), ""))
			if err := p.firstFrame(t, "s"); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%s, redirect to %s: %v; want %s", role, to, err, want)
			}
		}
	}
	if len(stranger.Seen("connect")) > 0 {
		t.Error("an address that is not registered was dialed")
	}
}

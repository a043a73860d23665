package rtmp_test

import (
	"encoding/binary"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/transport/hop"
	"srsx/proxy/transport/rtmpwire"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

func TestFramesArriveInOrderAndUnchanged(t *testing.T) {
	t.Parallel()
	p := start(t, origintest.Script{}, nil)
	p.publish(t, "s")
	c := p.dial(t)
	if err := c.Play("s"); err != nil {
		t.Fatal(err)
	}
	var last uint32
	for i := range 40 {
		name, number, err := c.NextFrame()
		if err != nil || name != "s" {
			t.Fatalf("frame %d: %q, %v", i, name, err)
		}
		if i > 0 && number != last+1 {
			t.Fatalf("frame %d follows %d", number, last)
		}
		last = number
	}
}

func TestViewerMayComeFirst(t *testing.T) {
	t.Parallel()
	p := start(t, origintest.Script{}, nil)
	c := p.dial(t)
	if err := c.Play("s"); err != nil {
		t.Fatal(err)
	}
	p.publish(t, "s")
	if name, _, err := c.NextFrame(); err != nil || name != "s" {
		t.Errorf("NextFrame = %q, %v; want a frame of s", name, err)
	}
}

func TestOriginSeesTheClientsParameters(t *testing.T) {
	t.Parallel()
	p := start(t, origintest.Script{}, nil)
	stop := p.publish(t, "s?token=secret")
	waittest.Eventually(t, "publish reached the origin", func() bool { return len(p.origin.Seen("publish")) == 1 })
	seen := p.origin.Seen("publish")[0]
	if seen.Name != "s?token=secret" {
		t.Errorf("origin saw name %q; want it with its query", seen.Name)
	}
	if want := "rtmp://" + p.addr + "/live"; seen.TCURL != want {
		t.Errorf("origin saw tcUrl %q; want %q", seen.TCURL, want)
	}
	if mark, _ := seen.Connect.Get(hop.Property); mark != "n1" {
		t.Errorf("hop mark = %v; want n1", mark)
	}
	stop()
	waittest.Eventually(t, "session ended", func() bool { total, _ := p.Router.Counts(); return total == 0 })
	if strings.Contains(p.Log.String(), "secret") {
		t.Errorf("the log reveals a token:\n%s", p.Log)
	}
}

func TestMovedStreamEndsItsSessions(t *testing.T) {
	t.Parallel()
	p := start(t, origintest.Script{}, nil)
	p.publish(t, "s")
	c := p.dial(t)
	if err := c.Play("s"); err != nil {
		t.Fatal(err)
	}
	if err := p.Balancer.Forget(t.Context(), lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "s"}); err != nil {
		t.Fatal(err)
	}
	_, err := c.NextTag()
	for err == nil {
		_, err = c.NextTag()
	}
	var status *mediatest.StatusError
	if !errors.As(err, &status) || status.Code != "NetStream.Play.Failed" {
		t.Errorf("the player read %v; want why it was ended", err)
	}
	waittest.Eventually(t, "both sessions ended", func() bool { total, _ := p.Router.Counts(); return total == 0 })
	if !strings.Contains(p.Log.String(), proxy.ErrForgotten.Error()) {
		t.Errorf("log does not say why:\n%s", p.Log)
	}
}

func TestInjectedStatusDoesNotCorruptFrames(t *testing.T) {
	t.Parallel()
	frame := mediatest.Message{CSID: 6, Type: rtmpwire.TypeVideo, StreamID: 1}
	origin := record(t, func(conn net.Conn, _ string) {
		s := newSession()
		s.status("NetStream.Play.Start")
		s.SetChunkSize(4096)
		_, err := conn.Write(s.Bytes())
		for i := uint32(0); err == nil; i++ {
			s.Reset()
			frame.Body = binary.BigEndian.AppendUint32(make([]byte, 50_000), i)
			s.Send(1, 40, frame)
			for b := s.Bytes(); err == nil && len(b) > 0; b = b[min(len(b), 3000):] { // chunks come in parts
				_, err = conn.Write(b[:min(len(b), 3000)])
			}
		}
	})
	p := startPeer(t, nil, origin.origin())
	c := p.dialWire(t)
	send(t, c, connectCommand(), command("createStream", 2, 0), command("play", 3, 1, "s"))
	receiveStatus(t, c)
	refused := 0
	next := uint32(0)
	for range 10 {
		send(t, c, command("play", 4, 1, "other"))
		for before := refused; refused == before; {
			m, err := c.ReadMessage()
			if err != nil {
				t.Fatal(err)
			}
			switch {
			case rtmpwire.CommandName(m) == "onStatus":
				refused++
			case m.Type != rtmpwire.TypeVideo:
			case len(m.Body) != 50_004 || binary.BigEndian.Uint32(m.Body[50_000:]) != next || m.Timestamp != 40*(next+1):
				t.Fatalf("frame %d is of %d bytes at %d", next, len(m.Body), m.Timestamp)
			default:
				next++
			}
		}
	}
	_ = c.Close()
}

func TestLoopIsRefused(t *testing.T) {
	t.Parallel()
	p := start(t, origintest.Script{}, nil)
	conn, err := net.Dial("tcp", p.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(testTimeout))
	if err := rtmpwire.Connect(conn); err != nil {
		t.Fatal(err)
	}
	c := rtmpwire.NewConn(conn, 0)
	connect := rtmpwire.Command{Name: "connect", Transaction: 1, Object: rtmpwire.Object{Props: []rtmpwire.Property{
		{Name: "app", Value: "live"}, {Name: "tcUrl", Value: "rtmp://h/live"}, {Name: hop.Property, Value: "n0,n1"},
	}}}
	play := rtmpwire.Command{Name: "play", Transaction: 2, StreamID: 1, Args: []any{"s"}}
	if err := c.Send(connect.Message(3), play.Message(8)); err != nil {
		t.Fatal(err)
	}
	for {
		m, err := c.ReadMessage()
		if err != nil {
			t.Fatal(err)
		}
		command, err := rtmpwire.ParseCommand(m)
		if err == nil && command.Name == "onStatus" {
			if d := command.Info(0).Text("description"); !strings.Contains(d, "loop") {
				t.Errorf("description = %q; want it to name the loop", d)
			}
			return
		}
	}
}

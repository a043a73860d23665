package rtmp_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"srsx/proxy/rtmp"
	"srsx/proxy/transport/rtmpwire"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

func TestPartialMessageDoesNotDelayCompleteOnes(t *testing.T) {
	t.Parallel()
	origin := record(t, nil)
	p := startPeer(t, nil, origin.origin())
	conn := p.dialTCP(t)
	if err := clientHandshake(conn); err != nil {
		t.Fatal(err)
	}
	s := newSession()
	s.begin(nil)
	s.media(0, 7, 6, rtmpwire.TypeVideo, s.body(100, 0x17))
	s.Start(0, 8, mediatest.Message{CSID: 6, Type: rtmpwire.TypeVideo, StreamID: 1, Body: s.body(100_000, 0x27)})
	if _, err := conn.Write(s.Bytes()); err != nil {
		t.Fatal(err)
	}
	waittest.Eventually(t, "the whole one is at the origin", func() bool { return origin.CountOfType(rtmpwire.TypeVideo) == 1 })
	whole := newSession()
	half := newSession()
	whole.media(0, 9, 8, rtmpwire.TypeAudio, whole.body(100, 0xaf))
	half.Start(0, 10, mediatest.Message{CSID: 9, Type: rtmpwire.TypeAudio, StreamID: 1, Body: half.body(500, 0xaf)})
	if _, err := conn.Write(append(whole.Bytes(), half.Bytes()...)); err != nil {
		t.Fatal(err)
	}
	_ = conn.Close()
	received := origin.Next(t)
	if last := received[len(received)-1]; last.Timestamp != 9 || last.Type != rtmpwire.TypeAudio {
		t.Errorf("the last message at the origin is %v; want the last whole one", last)
	}
}

func TestWholeMessageBeforeABrokenOneIsNotLost(t *testing.T) {
	t.Parallel()
	origin := record(t, nil)
	p := startPeer(t, nil, origin.origin())
	s := newSession()
	s.begin(nil)
	s.media(0, 7, 6, rtmpwire.TypeVideo, s.body(100, 0x17))
	s.Write([]byte{3<<6 | 9}) // on a chunk stream that has not begun
	replay(t, p.addr, s.Bytes())
	received := origin.Next(t)
	if last := received[len(received)-1]; last.Timestamp != 7 {
		t.Errorf("the last message at the origin is %v; want the whole one", last)
	}
}

// shortIdleTimeout sets an idle timeout that exceeds the stalls of a busy machine.
func shortIdleTimeout(c *rtmp.Config) { c.IdleTimeout = idleTimeout }

const idleTimeout = waittest.Short

// No read ends at a message boundary.
func TestBusyPublisherIsNotIdle(t *testing.T) {
	t.Parallel()
	origin := record(t, nil)
	p := startPeer(t, shortIdleTimeout, origin.origin())
	conn := p.dialTCP(t)
	if err := clientHandshake(conn); err != nil {
		t.Fatal(err)
	}
	s := newSession()
	flood := newSession()
	s.begin(nil)
	flood.media(0, 1, 6, rtmpwire.TypeVideo, flood.body(5000, 0x27))
	head := flood.Bytes()[:1000]
	tail := flood.Bytes()[1000:]
	s.Write(head)
	_, err := conn.Write(s.Bytes())
	for end := time.Now().Add(idleTimeout + time.Second); err == nil && time.Now().Before(end); {
		_, err = conn.Write(slices.Concat(tail, head))
		time.Sleep(10 * time.Millisecond)
	}
	if err != nil {
		t.Fatalf("cut while it sent: %v\n%s", err, p.Log)
	}
	awaitEnd(t, conn)
	p.awaitNoSessions(t)
	if log := p.Log.String(); !strings.Contains(log, "publisher sends nothing") {
		t.Errorf("no idle timeout after it stopped:\n%s", log)
	}
}

func TestPacedPublisherIsNotIdle(t *testing.T) {
	t.Parallel()
	p := start(t, origintest.Script{}, shortIdleTimeout)
	p.publish(t, "s")
	c := p.dial(t)
	if err := c.Play("s"); err != nil {
		t.Fatal(err)
	}
	for number := uint32(0); number < 75; { // 3 s
		var err error
		_, number, err = c.NextFrame()
		if err != nil {
			t.Fatal(err)
		}
	}
}

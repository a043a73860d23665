package srt_test

import (
	"encoding/binary"
	"strings"
	"testing"

	"srsx/proxy/session/routing"
	"srsx/proxy/srt"
	"srsx/proxy/srt/wire"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/srttest"
	"srsx/test/kit/waittest"
)

func playAtEdge(t *testing.T, o *testOrigin, id string) *fixture {
	t.Helper()
	s := serve(t, "", routing.Config{}, srt.Config{NodeID: edgeNode}, o)
	conn, err := srttest.Call(s.addr.String(), id, "")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return s
}

// The origin has no publisher yet, and sends no media.
func TestEdgePullsWhateverTheOriginsOptionsAre(t *testing.T) {
	t.Parallel()
	for name, flags := range map[string]byte{"defaults": 0xbf, "tsbpdmode off": 0xbc, "tlpktdrop off": 0xb7, "both off": 0xb4} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := startOrigin(t, script{flags: flags})
			s := playAtEdge(t, o, "#!::h=unlisted.example,r=live/cam")
			if id, _ := wire.StreamIDOf(o.conclusion().p); !strings.Contains(id, "h=unlisted.example,srsxhop=edge") {
				t.Errorf("the pull asked for %q; want the viewer's vhost", id)
			}
			s.stop()
			waittest.Eventually(t, "a shutdown at the origin", func() bool { return wire.IsA(o.packet().p, wire.ControlShutdown) })
		})
	}
}

// SRS accepts the handshake, asks on_play, and then closes.
func TestEdgeAsksARefusingOriginOnceForAllAndOnceForTheViewer(t *testing.T) {
	o := startOrigin(t, script{flags: 0xbf, earlyMedia: [][]byte{wire.AppendShutdown(nil, 0)}})
	s := serve(t, "", routing.Config{}, srt.Config{NodeID: edgeNode}, o)
	if conn, err := srttest.Call(s.addr.String(), "live/cam", ""); err == nil {
		defer conn.Close() //nolint:errcheck // the edge has closed it
	}
	waittest.Eventually(t, "the viewer and the pull end", func() bool { return s.Sessions() == 0 })
	if n := len(o.asked); n != 2 {
		t.Errorf("the origin was asked %d times", n)
	}
}

func TestEdgeRelaysPlayersThatItCannotServe(t *testing.T) {
	for id, flags := range map[string]byte{"live/no-tlpktdrop": 0xb7, "live/no-tsbpd": 0xbc, "live/file": 0xff} {
		o := startOrigin(t, script{})
		c := call(t, serve(t, "", routing.Config{}, srt.Config{NodeID: edgeNode}, o).addr, 7)
		p := c.conclusion(c.induce(), id)
		p[wire.HandshakeSize+11] = flags
		c.send(p)
		if got, _ := wire.StreamIDOf(o.conclusion().p); got != "#!::r="+id+",m=request" {
			t.Errorf("the origin got %q; want the player's own handshake for %s, and no pull", got, id)
		}
	}
}

func TestEdgeRelaysAPlayerWithATinyMTU(t *testing.T) {
	o := startOrigin(t, script{})
	c := call(t, serve(t, "", routing.Config{}, srt.Config{NodeID: edgeNode}, o).addr, 7)

	p := c.conclusion(c.induce(), "live/cam")
	binary.BigEndian.PutUint32(p[wire.HeaderSize+12:], 43) // gosrt would take 4 GB for its payloads
	c.send(p)

	if got, _ := wire.StreamIDOf(o.conclusion().p); got != "#!::r=live/cam,m=request" {
		t.Errorf("the origin got %q; want the player's own handshake", got)
	}
}

// gosrt reports the gap before a data packet at once, and would keep all packets after it.
func TestEdgeTakesOnlyFeedbackFromAViewer(t *testing.T) {
	o := startOrigin(t, script{flags: 0xbf})
	c := call(t, serve(t, "", routing.Config{}, srt.Config{NodeID: edgeNode}, o).addr, 7).connect("live/cam")

	for _, head := range []uint32{c.first + 10, 0x8001_0000} { // data, and a keepalive, which gosrt returns
		p := binary.BigEndian.AppendUint32(nil, head)
		c.send(binary.BigEndian.AppendUint32(append(p, 0xc0, 0, 0, 1, 0, 0, 0, 0), c.peer))
	}

	for {
		p, _ := c.next(proxytest.Timeout)
		if p == nil || wire.IsA(p, wire.ControlNak) {
			t.Fatalf("got %x; want no loss report", p)
		}
		if wire.IsA(p, wire.ControlKeepalive) {
			return
		}
	}
}

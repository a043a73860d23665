//go:build !race

package srt_test

import (
	"math"
	"net"
	"net/netip"
	"testing"

	"srsx/proxy/session/routing"
	"srsx/proxy/srt"
	"srsx/proxy/srt/wire"
)

// Not under -race, where sync.Pool drops items at random.
func TestRelayingAllocatesNothing(t *testing.T) {
	for listen, id := range map[string]string{"127.0.0.1:0": "read:live/cam", ":0": "publish:live/cam"} {
		o := startOrigin(t, script{})
		s := serve(t, listen, routing.Config{}, srt.Config{}, o)
		c := call(t, netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), s.addr.Port()), 7).connect(id)
		from := o.conclusion().from
		_ = o.conn.Close() // read directly, because the test origin allocates
		direct, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(o.addr()))
		if err != nil {
			t.Fatal(err)
		}
		up := data(c.peer, 1, make([]byte, 1316)...)
		down := data(c.id, 1, make([]byte, 1316)...)
		if id == "read:live/cam" {
			up = wire.Ack(1, c.peer, 1, 100)
		} else {
			down = wire.Ack(1, c.id, 1, 100)
		}
		b := make([]byte, 2000)
		relayEight := func() {
			for range 4 {
				_, _ = c.conn.Write(up)
				_, _ = direct.Read(b)
				_, _ = direct.WriteToUDPAddrPort(down, from)
				_, _ = c.conn.Read(b)
			}
		}

		// A count includes the peer's timers, so an average would grow on a slow machine. The lowest does not.
		lowest := math.Inf(1)
		for range 200 {
			lowest = min(lowest, testing.AllocsPerRun(1, relayEight))
		}

		if lowest > 0 {
			t.Errorf("at %s: %v allocations for eight packets; want none", listen, lowest)
		}
		_ = direct.Close()
	}
}

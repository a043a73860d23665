package srt

import (
	"errors"
	"net"
	"net/netip"
	"sync/atomic"

	"srsx/proxy/srt/wire"
	"srsx/proxy/transport/datagram"
)

// bridge relays one pull between gosrt and an origin, to correct the origin's handshake.
//
// gosrt refuses a listener with tsbpdmode or tlpktdrop off, as in SRS's sample configuration,
// although the packets that such a listener sends are the same. gosrt opens its own socket, so a
// loopback port is the only place to intervene. Trying without the bridge first would call the
// origin's on_play twice.
type bridge struct {
	local, origin *datagram.Socket
	caller        atomic.Pointer[netip.AddrPort] // gosrt's socket: the first sender
	onShutdown    func()
}

// openBridge calls onShutdown when the origin ends the connection. gosrt misses that packet if it
// comes right after the handshake, as SRS's refusals do.
func openBridge(origin netip.AddrPort, onShutdown func()) (*bridge, error) {
	conn, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return nil, err
	}
	b := &bridge{onShutdown: onShutdown}
	b.local, err = datagram.New(conn, nil)
	if err != nil {
		return nil, err
	}
	b.origin, err = datagram.Dial(origin, nil)
	if err != nil {
		return nil, errors.Join(err, b.local.Close())
	}
	err = errors.Join(b.local.Start(b.fromCaller), b.origin.Start(b.fromOrigin))
	if err != nil {
		b.close()
		return nil, err
	}
	return b, nil
}

func (b *bridge) fromCaller(p []byte, from datagram.Path, out *datagram.Sender) {
	if b.caller.Load() == nil {
		b.caller.Store(new(from.Remote))
	}
	if *b.caller.Load() == from.Remote {
		out.Queue(b.origin, p, datagram.Path{})
	}
}

func (b *bridge) fromOrigin(p []byte, _ datagram.Path, out *datagram.Sender) {
	caller := b.caller.Load()
	switch {
	case caller == nil || len(p) < wire.HeaderSize:
		return
	case wire.IsA(p, wire.ControlHandshake):
		wire.SetLiveDefaults(p)
	case wire.IsA(p, wire.ControlShutdown):
		b.onShutdown()
	}
	out.Queue(b.local, p, datagram.Path{Remote: *caller})
}

// shutdown ends the origin's socket and closes the bridge, which gosrt's own packet may not have
// crossed yet.
func (b *bridge) shutdown(originID uint32) {
	_ = b.origin.Send(wire.AppendShutdown(nil, originID), datagram.Path{}) // best effort
	b.close()
}

func (b *bridge) close() {
	_ = b.local.Close()
	_ = b.origin.Close()
}

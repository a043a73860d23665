package gossip

import (
	"math"
	"net/netip"

	"srsx/fsm"
	"srsx/fsm/wire"
)

// Ports are a peer's media ports, by [fsm.Protocol]; 0 means not served.
type Ports [fsm.ProtocolCount]uint16

// Hosts are the addresses of [Ports]; zero: the host of the cluster port.
type Hosts [fsm.ProtocolCount]netip.Addr

// fixedPorts is how many protocols have a place of their own in the metadata of all releases.
const fixedPorts = int(fsm.SRT) + 1

// appendFurtherPorts writes a count, then the protocol, port and host of each further listener.
func (m Meta) appendFurtherPorts(b []byte) []byte {
	var count uint64
	var list []byte
	for p := fixedPorts; p < len(m.Media); p++ {
		if m.Media[p] != 0 {
			count++
			list = wire.AppendBytes(wire.AppendUints(list, uint64(p), uint64(m.Media[p])), m.MediaHosts[p].AsSlice())
		}
	}

	return append(wire.AppendUints(b, count), list...)
}

// readFurtherPorts skips the protocols of later releases.
func (m *Meta) readFurtherPorts(r *wire.Reader) {
	if len(r.Rest) == 0 { // 0.6.0 ends here
		return
	}

	for range r.Count() {
		p := r.Uint()
		port := uint16(r.UpTo(math.MaxUint16))
		host, _ := netip.AddrFromSlice(r.Bytes())

		if p < fsm.ProtocolCount && port != 0 {
			m.Media[p] = port
			m.MediaHosts[p] = host
		}
	}
}

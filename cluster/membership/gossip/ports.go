package gossip

import (
	"encoding/json"
	"math"
	"net/netip"
	"strings"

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

// The file of known peers has both as an object, with the names of the protocols in upper case. All releases read it.

// MarshalJSON implements [json.Marshaler].
func (p Ports) MarshalJSON() ([]byte, error) { return marshalByName(p[:]) }

// UnmarshalJSON implements [json.Unmarshaler].
func (p *Ports) UnmarshalJSON(text []byte) error { return unmarshalByName(text, p[:]) }

// MarshalJSON implements [json.Marshaler].
func (h Hosts) MarshalJSON() ([]byte, error) { return marshalByName(h[:]) }

// UnmarshalJSON implements [json.Unmarshaler].
func (h *Hosts) UnmarshalJSON(text []byte) error { return unmarshalByName(text, h[:]) }

func keyOf(protocol int) string { return strings.ToUpper(fsm.Protocol(protocol).String()) }

func marshalByName[T any](values []T) ([]byte, error) {
	byName := make(map[string]T)
	for p, value := range values {
		byName[keyOf(p)] = value
	}

	return json.Marshal(byName)
}

func unmarshalByName[T any](text []byte, values []T) error {
	var byName map[string]T

	err := json.Unmarshal(text, &byName)
	for p := range values {
		values[p] = byName[keyOf(p)]
	}

	return err
}

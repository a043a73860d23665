package rtmp

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/netip"

	"srsx/lb"
)

// addressMark starts SRS's proxy header before C0. A 16-bit length and the client's IP follow.
const addressMark = 0xf3

const maxAddressHeader = 1024 // bytes, as in SRS

var errClientAddress = errors.New("client address header is longer than 1024 bytes")

type peekReader interface {
	io.Reader
	Peek(n int) ([]byte, error)
}

// readClientAddress consumes the header. Without an address it returns zero. Like SRS, it takes the
// first four bytes for IPv4 and ignores the rest, except that exactly 16 bytes are IPv6.
func readClientAddress(r peekReader) (netip.Addr, error) {
	if first, err := r.Peek(1); err != nil {
		return netip.Addr{}, fmt.Errorf("read first byte: %w", err)
	} else if first[0] != addressMark {
		return netip.Addr{}, nil
	}
	b := make([]byte, maxAddressHeader)
	if _, err := io.ReadFull(r, b[:3]); err != nil {
		return netip.Addr{}, fmt.Errorf("read client address: %w", err)
	}
	n := binary.BigEndian.Uint16(b[1:])
	if n > maxAddressHeader {
		return netip.Addr{}, errClientAddress
	}
	if _, err := io.ReadFull(r, b[:n]); err != nil {
		return netip.Addr{}, fmt.Errorf("read client address: %w", err)
	}
	if n != 16 {
		n = min(n, 4)
	}
	addr, _ := netip.AddrFromSlice(b[:n])
	return addr.Unmap(), nil
}

// readsAddress reports whether an origin may understand a header with addr. SRS would take the start
// of an IPv6 address for another client's IPv4 address. A static origin may be a peer.
func readsAddress(origin lb.Origin, addr netip.Addr) bool {
	return (origin.Static && addr.IsValid()) || addr.Unmap().Is4()
}

func appendClientAddress(b []byte, addr netip.Addr) []byte {
	raw := addr.Unmap().AsSlice()
	b = binary.BigEndian.AppendUint16(append(b, addressMark), uint16(len(raw)))
	return append(b, raw...)
}

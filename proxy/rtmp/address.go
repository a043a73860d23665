package rtmp

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/netip"
)

// addressMark starts SRS's proxy header before C0. A 16-bit length and the client's IP follow.
const addressMark = 0xf3

var errClientAddress = errors.New("client address header is not 4 or 16 bytes long")

type peekReader interface {
	io.Reader
	Peek(n int) ([]byte, error)
}

// readClientAddress consumes the header. Without one it returns the zero address.
func readClientAddress(r peekReader) (netip.Addr, error) {
	if first, err := r.Peek(1); err != nil {
		return netip.Addr{}, fmt.Errorf("read first byte: %w", err)
	} else if first[0] != addressMark {
		return netip.Addr{}, nil
	}
	b := make([]byte, 16)
	if _, err := io.ReadFull(r, b[:3]); err != nil {
		return netip.Addr{}, fmt.Errorf("read client address: %w", err)
	}
	n := binary.BigEndian.Uint16(b[1:])
	if n != 4 && n != 16 {
		return netip.Addr{}, errClientAddress
	}
	if _, err := io.ReadFull(r, b[:n]); err != nil {
		return netip.Addr{}, fmt.Errorf("read client address: %w", err)
	}
	addr, _ := netip.AddrFromSlice(b[:n])
	return addr.Unmap(), nil
}

func appendClientAddress(b []byte, addr netip.Addr) []byte {
	raw := addr.Unmap().AsSlice()
	b = binary.BigEndian.AppendUint16(append(b, addressMark), uint16(len(raw)))
	return append(b, raw...)
}

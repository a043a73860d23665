package wire

import (
	"encoding/binary"
	"fmt"
	"net/http"
	"net/netip"
	"slices"

	"srsx/proxy"
)

// Kind is the "handshake type" field (draft section 3.2.1). It also encodes rejections.
type Kind uint32

// Handshake kinds. Wave, Agreement and Done belong to rendezvous mode.
const (
	Wave       Kind = 0
	Induction  Kind = 1
	Conclusion Kind = 0xFFFFFFFF
	Agreement  Kind = 0xFFFFFFFE
	Done       Kind = 0xFFFFFFFD
)

// firstReason encodes rejection reason 0.
const firstReason = 1000

// Rejects reports whether k is a rejection, and for which reason.
func (k Kind) Rejects() (Reason, bool) {
	if k < firstReason || k > 1<<31 {
		return 0, false
	}
	return Reason(k - firstReason), true
}

// Kind encodes the reason as a handshake type.
func (r Reason) Kind() Kind { return firstReason + Kind(r) }

const (
	versionUDT  = 4
	versionSRT  = 5
	magic       = 0x4A17 // extension field of an induction response
	datagramUDT = 2      // extension field of an induction request
)

// Flags in the extension field of a conclusion.
const (
	flagOptions = 1 // a request or response is present
	flagKey     = 2 // key material is present
	flagConfig  = 4 // a stream ID may be present
)

// ErrHandshake reports a malformed handshake.
var ErrHandshake = proxy.Refusal{Status: http.StatusUnprocessableEntity, Reason: "malformed handshake"}

// Handshake is the fixed part of a handshake.
type Handshake struct {
	Timestamp   uint32 // of the packet
	Destination uint32 // of the packet: 0 is the listener
	Version     uint32
	Encryption  uint16 // key length / 8, 0 for the default or none
	Extension   uint16 // flags in a conclusion
	FirstPacket uint32 // sequence number
	MTU         uint32
	Window      uint32 // packets
	Kind        Kind
	SocketID    uint32 // of the sender
	Cookie      uint32
	// PeerIP is the receiver's address as the sender sees it; see [EncodeIP].
	PeerIP [16]byte
}

// ParseHandshake reads the fixed part of a handshake packet.
func ParseHandshake(p []byte) (Handshake, error) {
	if len(p) < HandshakeSize || len(p) > MaxHandshake {
		return Handshake{}, fmt.Errorf("%w: %d bytes", ErrHandshake, len(p))
	}
	if !IsA(p, ControlHandshake) {
		return Handshake{}, fmt.Errorf("%w: wrong packet type", ErrHandshake)
	}
	body := p[HeaderSize:]
	word := func(i int) uint32 { return binary.BigEndian.Uint32(body[4*i:]) }
	return Handshake{
		Timestamp: binary.BigEndian.Uint32(p[8:]), Destination: Destination(p),
		Version:    word(0),
		Encryption: binary.BigEndian.Uint16(body[4:]), Extension: binary.BigEndian.Uint16(body[6:]),
		FirstPacket: word(2), MTU: word(3), Window: word(4), Kind: Kind(word(5)), SocketID: word(6), Cookie: word(7),
		PeerIP: [16]byte(body[32:48]),
	}, nil
}

// Append appends the packet, which has no extensions.
func (h Handshake) Append(b []byte) []byte {
	b = AppendControl(b, ControlHandshake, h.Timestamp, h.Destination)
	b = binary.BigEndian.AppendUint32(b, h.Version)
	b = binary.BigEndian.AppendUint16(b, h.Encryption)
	b = binary.BigEndian.AppendUint16(b, h.Extension)
	for _, word := range []uint32{h.FirstPacket, h.MTU, h.Window, uint32(h.Kind), h.SocketID, h.Cookie} {
		b = binary.BigEndian.AppendUint32(b, word)
	}
	return append(b, h.PeerIP[:]...)
}

// Old reports whether a conclusion predates version 5, which introduced stream IDs.
func (h Handshake) Old() bool { return h.Version < versionSRT }

// Encrypted reports whether a conclusion asks for encryption.
func (h Handshake) Encrypted() bool { return h.Extension&flagKey != 0 }

// InductionRequest returns the induction that precedes a conclusion. It always claims version 4.
func (h Handshake) InductionRequest() Handshake {
	h.Version = versionUDT
	h.Encryption = 0
	h.Extension = datagramUDT
	h.Kind = Induction
	h.Cookie = 0
	h.Destination = 0
	return h
}

// InductionResponse returns a listener's reply to an induction.
func (h Handshake) InductionResponse(cookie uint32) Handshake {
	h.Version = versionSRT
	h.Encryption = 0
	h.Extension = magic
	h.Kind = Induction
	h.Destination = h.SocketID
	h.Cookie = cookie
	return h
}

// IsInductionResponse reports whether h is the induction reply of a version 5 listener.
func (h Handshake) IsInductionResponse() bool {
	return h.Kind == Induction && h.Version == versionSRT && h.Extension == magic
}

// Rejection returns the reply that rejects h.
func (h Handshake) Rejection(reason Reason) Handshake {
	h.Destination = h.SocketID
	h.Kind = reason.Kind()
	return h
}

// SetCookie replaces the cookie of a handshake packet.
func SetCookie(p []byte, cookie uint32) { binary.BigEndian.PutUint32(p[HeaderSize+28:], cookie) }

// SetPeerIP replaces the receiver's address in a handshake packet.
func SetPeerIP(p []byte, addr netip.Addr) {
	ip := EncodeIP(addr)
	copy(p[HeaderSize+32:], ip[:])
}

// EncodeIP encodes an address as libsrt does, in little-endian words. IPv4 uses the first word.
func EncodeIP(addr netip.Addr) (ip [16]byte) {
	copy(ip[:], addr.Unmap().AsSlice())
	reverseWords(ip[:])
	return ip
}

func reverseWords(b []byte) {
	for ; len(b) >= 4; b = b[4:] {
		slices.Reverse(b[:4])
	}
}

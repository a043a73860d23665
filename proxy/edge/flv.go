package edge

import (
	"encoding/binary"
	"strconv"

	"srsx/proxy/media/flv"
)

// Framing is the transport's wrapping around each message of a live body.
type Framing uint8

// Framings.
const (
	Unframed  Framing = iota // the body ends with the connection
	Chunked                  // HTTP/1.1 chunks (RFC 9112 section 7.1)
	WebSocket                // WebSocket frames (RFC 6455 section 5.2)
)

// FLV is the format of HTTP-FLV (FLV 10.1, annex E).
type FLV struct {
	Framing Framing
	Omit    Tracks // their messages are left out
}

// Header returns the FLV header, which announces the tracks.
func (f FLV) Header(tracks Tracks) []byte {
	return f.Framing.appendFramed(nil, flv.HeaderSize, func(b []byte) []byte { return flv.AppendHeader(b, tracks) })
}

// Append implements [Format].
func (f FLV) Append(b []byte, m Message) []byte {
	if f.Omit&flv.TracksOf(m.Type) != 0 {
		return b
	}
	return f.Framing.appendFramed(b, flv.TagSize(m), func(b []byte) []byte { return flv.AppendTag(b, m) })
}

// Trailer returns the bytes that end a complete body.
func (f Framing) Trailer() []byte {
	if f != Chunked {
		return nil
	}
	return []byte("0\r\n\r\n")
}

// appendFramed frames the size bytes that appendBytes appends.
func (f Framing) appendFramed(b []byte, size int, appendBytes func([]byte) []byte) []byte {
	switch f {
	case Chunked:
		b = append(strconv.AppendInt(b, int64(size), 16), "\r\n"...)
		return append(appendBytes(b), "\r\n"...)
	case WebSocket:
		const binaryData = 2
		return appendBytes(AppendFrameHeader(b, binaryData, size))
	default:
		return appendBytes(b)
	}
}

// AppendFrameHeader appends the header of a final, unmasked WebSocket frame.
func AppendFrameHeader(b []byte, opcode byte, size int) []byte {
	b = append(b, 0x80|opcode)
	switch {
	case size < 126:
		return append(b, byte(size))
	case size < 1<<16:
		return binary.BigEndian.AppendUint16(append(b, 126), uint16(size))
	default:
		return binary.BigEndian.AppendUint64(append(b, 127), uint64(size))
	}
}

// TS is the format of HTTP-TS.
type TS struct{ Framing Framing }

// Append implements [Format].
func (f TS) Append(b []byte, m Message) []byte {
	return f.Framing.appendFramed(b, len(m.Data), func(b []byte) []byte { return append(b, m.Data...) })
}

package loadtest

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
)

// A frame is the payload of one message: a tag header, filler and a mark. The header declares H.264
// or AAC, so that no relay drops it. The mark comes last, so that the sender can reuse the checksum
// of the filler.
const (
	tagSize  = 10
	markSize = 24
)

// mark identifies a frame.
type mark struct {
	stream uint32
	number uint64 // in its track, from 0 on
	sent   int64  // Unix time in nanoseconds
}

var errBadFrame = errors.New("frame checksum mismatch")

// frame is a template for frames of one size, which differ only in their mark.
type frame struct {
	kind  byte // typeVideo or typeAudio
	bytes []byte
	sum   uint32 // of all before the mark
}

func newFrame(size int) frame {
	b := make([]byte, max(size, tagSize+markSize))
	binary.BigEndian.PutUint32(b[5:], uint32(len(b)-9)) // of the one NAL unit
	b[0], b[1], b[9] = 0x17, 1, 0x65
	x := uint32(len(b))
	for i := tagSize; i < len(b)-markSize; i++ {
		x = x*1664525 + 1013904223
		b[i] = byte(x>>24) | 1 // never a start code
	}
	return frame{typeVideo, b, crc32.Checksum(b[:len(b)-markSize], castagnoli)}
}

// The audio track of a stream.
const (
	soundRate = 43  // frames a second: AAC at 44.1 kHz
	soundSize = 372 // bytes: 128 kbit/s
)

// newSound returns a frame whose header declares AAC.
func newSound() frame {
	b := newFrame(soundSize).bytes
	b[0] = 0xaf

	return frame{typeAudio, b, crc32.Checksum(b[:len(b)-markSize], castagnoli)}
}

// inter turns a key frame into an inter frame.
func (f frame) inter() frame {
	f.bytes[0] = 0x27
	f.sum = crc32.Checksum(f.bytes[:len(f.bytes)-markSize], castagnoli)
	return f
}

// castagnoli selects CRC-32C, which processors compute in hardware.
var castagnoli = crc32.MakeTable(crc32.Castagnoli) //nolint:gochecknoglobals // constant

// put writes a mark to the end of b, which is a copy of the frame.
func (f frame) put(b []byte, m mark) {
	at := b[len(b)-markSize:]
	binary.BigEndian.PutUint32(at, m.stream)
	binary.BigEndian.PutUint64(at[4:], m.number)
	binary.BigEndian.PutUint64(at[12:], uint64(m.sent))
	binary.BigEndian.PutUint32(at[20:], crc32.Update(f.sum, castagnoli, at[:20]))
}

// readFrame checks a frame and returns its mark.
func readFrame(b []byte) (mark, error) {
	if len(b) < tagSize+markSize || crc32.Checksum(b[:len(b)-4], castagnoli) != binary.BigEndian.Uint32(b[len(b)-4:]) {
		return mark{}, errBadFrame
	}
	at := b[len(b)-markSize:]
	return mark{binary.BigEndian.Uint32(at), binary.BigEndian.Uint64(at[4:]), int64(binary.BigEndian.Uint64(at[12:]))}, nil
}

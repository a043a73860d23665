package splice

import (
	"encoding/binary"
	"math"

	"srsx/proxy/media/codec"
	"srsx/proxy/media/tag"
	"srsx/proxy/media/ts"
)

// headSize is how many bytes of a frame identify it, together with its size. Key frames are read to their end:
// at a constant bit rate, those of a calm picture have the same size and filler, and may also start alike.
const headSize = 128

// signature recognizes a frame in another feed. Timestamps cannot: SRS rewrites them for each player.
type signature struct {
	sum   uint32
	sound uint16 // of the sound that follows a key frame, which tells identical ones apart; 0: unknown
	class class
	delay uint8 // ms from decoding a key frame to showing it, up to 255; it may differ in another feed
}

// class separates key frames from other frames.
type class uint8

const (
	keyClass class = 1 + iota
	otherClass
)

// signatureOf returns the signature of a frame.
func signatureOf(m Message, role Kind) signature {
	s := signature{class: otherClass}
	if role == KeyFrame {
		s.class = keyClass
		s.delay = uint8(min(compositionTime(m), math.MaxUint8))
	}

	switch {
	case IsTS(m) && role == KeyFrame && ts.StartsVideo(m.Data):
		s.sum = sumTS(m.Data) + sumAfterHead(m.Data)
	case IsTS(m):
		s.sum = sumTS(m.Data)
	case m.Type == Video && role == KeyFrame:
		s.sum = checksum(pictureOf(m))
	case m.Type == Video && len(m.Data) > 0:
		s.sum = sumHead(pictureOf(m))
	default:
		s.sum = sumHead(m.Data)
	}
	return s
}

func sumHead(b []byte) uint32 { return checksum(b[:min(len(b), headSize)]) + uint32(len(b)) }

// pictureOf leaves out what servers change on the way. An edge adds the frame type, and MediaMTX adds
// parameter sets and drops delimiters.
func pictureOf(m Message) []byte {
	p := tag.First(m.Type, m.Data)

	rest := p.Data
	for unit := range codec.Units(p.Data) {
		if codec.UnitOf(p.Codec, unit).IsDecisive() {
			return rest
		}

		rest = rest[codec.LengthSize+len(unit):]
	}

	return m.Data[1:]
}

// sumHeader counts only the parameter sets of a header that has some, because MediaMTX writes its own record
// around them. A needless header within a GOP costs the pictures that the decoder holds.
func sumHeader(m Message) uint32 {
	p := tag.First(m.Type, m.Data)
	sets, lengthSize := codec.ParameterSets(p.Codec, p.Data)
	if len(sets) == 0 || p.IsBatched() {
		return checksum(m.Data)
	}

	sum := uint32(lengthSize)
	for _, set := range sets {
		sum += checksum(set)
	}

	return sum
}

// asSound returns the value that a frame of sound adds to the signature of the key frame before it.
func (s signature) asSound() uint16 { return max(uint16(s.sum), 1) }

// matches compares the sound only if s has one.
func (s signature) matches(m mark) bool {
	if s.class != m.class || s.sum != m.sum {
		return false
	}
	return s.sound == 0 || s.sound == m.sound
}

// checksum is a multiplicative hash over 8 bytes at a time. Unlike hash/crc32 it lets b stay on the
// stack, and unlike hash/maphash it gives the same result in every run.
func checksum(b []byte) uint32 {
	const goldenRatio = 0x9e3779b97f4a7c15
	sum := uint64(len(b))
	for ; len(b) >= 8; b = b[8:] {
		sum = (sum ^ binary.LittleEndian.Uint64(b)) * goldenRatio
		sum ^= sum >> 32
	}
	var rest [8]byte
	copy(rest[:], b)
	sum = (sum ^ binary.LittleEndian.Uint64(rest[:])) * goldenRatio
	sum ^= sum >> 32
	return uint32(sum * goldenRatio >> 32)
}

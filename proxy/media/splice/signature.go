package splice

import "encoding/binary"

// HeadSize is how many bytes of a frame identify it, together with its size.
const HeadSize = 128

// signature recognizes a frame in another feed. Timestamps cannot: SRS rewrites them for each player.
type signature struct {
	sum   uint32
	sound uint16 // of the sound that follows a key frame, which tells identical ones apart; 0: unknown
	class class
}

// class separates key frames from other frames.
type class uint8

const (
	keyClass class = 1 + iota
	otherClass
)

// signatureOf returns the signature of a frame of size bytes.
func signatureOf(m Message, size int, role Kind) signature {
	s := signature{class: otherClass}
	if role == KeyFrame {
		s.class = keyClass
	}
	switch {
	case IsTS(m):
		s.sum = sumTS(m.Data)
	case IsAVCPicture(m):
		s.sum = sumAVC(m.Data, size)
	case m.Type == Video && len(m.Data) > 0: // without the frame type, which an edge may have added
		s.sum = checksum(m.Data[1:min(len(m.Data), HeadSize)]) + uint32(size)
	default:
		s.sum = checksum(m.Data[:min(len(m.Data), HeadSize)]) + uint32(size)
	}
	return s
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

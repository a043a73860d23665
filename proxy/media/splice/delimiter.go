package splice

import (
	"bytes"
	"encoding/binary"
	"slices"

	"srsx/proxy/media/codec"
	"srsx/proxy/media/tag"
)

// avcHeaderSize is the number of bytes before the NAL units of an H.264 picture in FLV.
const avcHeaderSize = 5

// delimiter is an access unit delimiter with its length (H.264, 7.3.2.4). Decoders skip it.
const delimiter = "\x00\x00\x00\x02\x09\xf0"

// IsAVCPicture reports whether m holds NAL units of H.264 (FLV 10.1, annex E.4.3.1).
func IsAVCPicture(m Message) bool {
	if m.Type != Video {
		return false
	}

	p := tag.First(m.Type, m.Data)
	return p.Codec == codec.H264 && p.IsFrame() && !p.IsEnhanced() && len(p.Data) > 0
}

// Unambiguous returns the data of an H.264 picture in a form that cannot be taken for annex B.
//
// The length of a NAL unit of 256 to 511 bytes starts like a start code. SRS chooses between the two
// formats by the first picture of a stream, and closes the connection at the first picture that does
// not fit. Such a picture gets a delimiter in front. Any other is returned as it is.
func Unambiguous(m Message) []byte {
	units := m.Data[avcHeaderSize:]
	if !bytes.HasPrefix(units, []byte{0, 0, 1}) || !hasLengths(units) {
		return m.Data
	}
	return slices.Concat(m.Data[:avcHeaderSize], []byte(delimiter), units)
}

// hasLengths reports whether b is whole NAL units with lengths of 4 bytes. Some encoders really send
// annex B.
func hasLengths(b []byte) bool {
	const lengthSize = 4
	for len(b) >= lengthSize {
		end := lengthSize + uint64(binary.BigEndian.Uint32(b))
		if end > uint64(len(b)) {
			return false
		}
		b = b[end:]
	}
	return len(b) == 0
}

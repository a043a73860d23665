package codec

import "encoding/binary"

// maxSets exceeds the parameter sets of any encoder. H.264 allows 31 and 255.
const maxSets = 512

// ParameterSets returns the NAL units of a decoder configuration record of H.264 or H.265 (ISO 14496-15,
// sections 5.3.3.1 and 8.3.3.1), and how many bytes the lengths in its pictures have. It returns no units
// for another codec, or if the record is cut short.
func ParameterSets(name string, record []byte) (sets [][]byte, lengthSize int) {
	const avcHead, hevcHead = 5, 22 // bytes before the first count; the last has the size of lengths

	switch {
	case name == H264 && len(record) > avcHead:
		return avcSets(record[avcHead:]), int(record[avcHead-1]&3) + 1
	case name == H265 && len(record) > hevcHead:
		return hevcSets(record[hevcHead:]), int(record[hevcHead-1]&3) + 1
	default:
		return nil, 0
	}
}

func avcSets(b []byte) [][]byte {
	sets, rest := appendSets(nil, b[1:], int(b[0]&0x1f))
	if len(rest) == 0 {
		return nil
	}

	sets, _ = appendSets(sets, rest[1:], int(rest[0]))
	return sets
}

func hevcSets(b []byte) (sets [][]byte) {
	const arrayHead = 3 // the type and the count

	rest := b[1:]
	for range b[0] {
		if len(rest) < arrayHead {
			return nil
		}
		sets, rest = appendSets(sets, rest[arrayHead:], int(binary.BigEndian.Uint16(rest[1:])))
	}
	return sets
}

// appendSets reads units that have lengths of two bytes. Both results are nil if b is malformed.
func appendSets(sets [][]byte, b []byte, count int) (appended [][]byte, rest []byte) {
	for range count {
		if len(b) < 2 || len(sets) == maxSets {
			return nil, nil
		}

		end := 2 + int(binary.BigEndian.Uint16(b))
		if end > len(b) {
			return nil, nil
		}
		sets = append(sets, b[2:end])
		b = b[end:]
	}
	return sets, b
}

package splice

import (
	"encoding/binary"
	"slices"
)

// WithParameterSets returns the data of a key frame of H.264 or H.265, with the parameter sets of its
// header in front of the picture. ffmpeg's parser, and with it a recording by "-c copy", sees a new
// header only there. A frame that has them, or that is of another form, is returned as it is.
func WithParameterSets(frame, header Message) []byte {
	const head, hevc, avcDelimiter, hevcDelimiter = 5, 12, 9, 35 // bytes; a codec ID; types of NAL units
	if len(frame.Data) <= head || len(header.Data) <= head || hasParameterSets(frame) {
		return frame.Data
	}
	units := hevcPicture(frame.Data)
	if CodecOf(frame) == hevc || IsAVCPicture(frame) {
		units = frame.Data[head:]
	}
	sets := hevcParameterSets(header.Data[head:])
	if IsAVCPicture(frame) {
		sets = avcParameterSets(header.Data[head:])
	}
	for first := range nalUnits(units) {
		at := len(frame.Data) - len(units)
		isDelimiter := first[0]>>1&0x3f == hevcDelimiter
		if IsAVCPicture(frame) {
			isDelimiter = first[0]&0x1f == avcDelimiter
		}
		if isDelimiter { // it must stay first
			at += unitLengthSize + len(first)
		}
		return slices.Concat(frame.Data[:at], sets, frame.Data[at:])
	}
	return frame.Data
}

const unitLengthSize = 4 // bytes before each NAL unit of a picture

// avcParameterSets returns the units of an AVCDecoderConfigurationRecord (ISO 14496-15 section
// 5.3.3.1) as a picture has them, or nil.
func avcParameterSets(record []byte) []byte {
	const atLengthSize, atCount = 4, 5
	if len(record) <= atCount || record[atLengthSize]&3 != unitLengthSize-1 {
		return nil
	}
	sets, rest := appendUnits(nil, record[atCount+1:], int(record[atCount]&0x1f))
	if len(rest) == 0 {
		return nil
	}
	sets, _ = appendUnits(sets, rest[1:], int(rest[0]))
	return sets
}

// hevcParameterSets does the same for an HEVCDecoderConfigurationRecord (section 8.3.3.1).
func hevcParameterSets(record []byte) (sets []byte) {
	const atLengthSize, atCount, arrayHead = 21, 22, 3
	if len(record) <= atCount || record[atLengthSize]&3 != unitLengthSize-1 {
		return nil
	}
	rest := record[atCount+1:]
	for range record[atCount] {
		if len(rest) < arrayHead {
			return nil
		}
		sets, rest = appendUnits(sets, rest[arrayHead:], int(binary.BigEndian.Uint16(rest[1:])))
	}
	return sets
}

// appendUnits converts units that have lengths of two bytes. Both results are nil if b is cut short.
func appendUnits(sets, b []byte, count int) (appended, rest []byte) {
	for range count {
		if len(b) < 2 || len(b) < 2+int(binary.BigEndian.Uint16(b)) {
			return nil, nil
		}
		unit := b[2:][:binary.BigEndian.Uint16(b)]
		sets = append(binary.BigEndian.AppendUint32(sets, uint32(len(unit))), unit...)
		b = b[2+len(unit):]
	}
	return sets, b
}

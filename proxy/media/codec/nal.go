package codec

import (
	"bytes"
	"encoding/binary"
	"iter"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/h264"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/h265"
)

// LengthSize is the number of bytes before each NAL unit of a picture in a live stream.
const LengthSize = 4

// Unit is the role of a NAL unit of H.264 or H.265 (table 7-1 of both).
type Unit uint8

// Roles of NAL units.
const (
	OtherUnit Unit = iota
	Delimiter
	SPS
	Slice   // of a picture that needs earlier ones
	OpenGOP // a recovery point or a CRA slice: a decoder can start here, but the numbering of pictures goes on
	IDR     // or BLA
)

// IsKey reports whether a decoder can start with the picture that has this unit.
func (u Unit) IsKey() bool { return u == OpenGOP || u == IDR }

// IsDecisive reports whether the unit tells the kind of its picture, so that no later one need be read.
func (u Unit) IsDecisive() bool { return u == Slice || u.IsKey() }

// UnitOf reads the first two bytes of a NAL unit. It returns OtherUnit for other codecs.
func UnitOf(name string, unit []byte) Unit {
	switch {
	case len(unit) < 2:
		return OtherUnit
	case name == H264:
		return avcUnit(h264.NALUType(unit[0]&0x1f), unit[1])
	case name == H265:
		return hevcUnit(h265.NALUType(unit[0] >> 1 & 0x3f))
	default:
		return OtherUnit
	}
}

func avcUnit(t h264.NALUType, seiType byte) Unit {
	const recoveryPoint = 6 // starts an open GOP or an intra refresh (annex D.2.8)

	switch {
	case t < h264.NALUTypeIDR:
		return Slice
	case t == h264.NALUTypeIDR:
		return IDR
	case t == h264.NALUTypeSEI && seiType == recoveryPoint:
		return OpenGOP
	case t == h264.NALUTypeSPS:
		return SPS
	case t == h264.NALUTypeAccessUnitDelimiter:
		return Delimiter
	default:
		return OtherUnit
	}
}

func hevcUnit(t h265.NALUType) Unit {
	switch {
	case t >= h265.NALUType_BLA_W_LP && t <= h265.NALUType_IDR_N_LP:
		return IDR
	case t >= h265.NALUType_CRA_NUT && t <= h265.NALUType_RSV_IRAP_VCL23:
		return OpenGOP
	case t < h265.NALUType_VPS_NUT:
		return Slice
	case t == h265.NALUType_SPS_NUT:
		return SPS
	case t == h265.NALUType_AUD_NUT:
		return Delimiter
	default:
		return OtherUnit
	}
}

// Units yields the NAL units of a picture in FLV or MP4. A unit that is cut short is the last.
func Units(b []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for len(b) > LengthSize {
			size := min(uint64(binary.BigEndian.Uint32(b)), uint64(len(b)-LengthSize))
			if size < 2 || !yield(b[LengthSize:][:size]) {
				return
			}
			b = b[LengthSize+size:]
		}
	}
}

// AppendUnit appends a NAL unit with its length.
func AppendUnit(picture, unit []byte) []byte {
	return append(binary.BigEndian.AppendUint32(picture, uint32(len(unit))), unit...)
}

// DecisiveUnit returns the first decisive unit of a picture of H.264 or H.265, or OtherUnit.
func DecisiveUnit(name string, picture []byte) Unit {
	for unit := range Units(picture) {
		if role := UnitOf(name, unit); role.IsDecisive() {
			return role
		}
	}
	return OtherUnit
}

// HasSPS reports whether a picture of H.264 or H.265 repeats what the codec's header says.
func HasSPS(name string, picture []byte) bool {
	for unit := range Units(picture) {
		if UnitOf(name, unit) == SPS {
			return true
		}
	}
	return false
}

// HasKeyUnit reports whether the first bytes of a picture of H.264 or H.265 show a key frame, or the parameter sets
// before one. They are one NAL unit, or several with start codes. It stops at the first slice.
func HasKeyUnit(name string, b []byte) bool {
	const startCode = "\x00\x00\x01"

	for ; len(b) >= 2; _, b, _ = bytes.Cut(b, []byte(startCode)) {
		if b[0]|b[1] == 0 { // no unit comes before the first start code
			continue
		}

		role := UnitOf(name, b)
		isVPS := name == H265 && h265.NALUType(b[0]>>1&0x3f) == h265.NALUType_VPS_NUT
		isRecoveryPoint := name == H264 && role == OpenGOP // of no use without the sets
		if isVPS || role == SPS || (role.IsDecisive() && !isRecoveryPoint) {
			return role != Slice
		}
	}

	return false
}

// ReadSPS reads a sequence parameter set of H.264 or H.265.
func (f *Format) ReadSPS(unit []byte) {
	if len(unit) > MaxHeader {
		return
	}

	switch f.Codec {
	case H264:
		var sps h264.SPS
		if sps.Unmarshal(unit) == nil {
			f.setSize(sps.Width(), sps.Height())
			f.Profile = sps.ProfileIdc
		}
	case H265:
		var sps h265.SPS
		if sps.Unmarshal(unit) == nil {
			f.setSize(sps.Width(), sps.Height())
			f.Profile = sps.ProfileTierLevel.GeneralProfileIdc
		}
	}
}

// KeyFrameFinder recognizes a key frame in the parts of one access unit with start codes (annex B of
// H.264 and H.265). Set Codec before the first part.
type KeyFrameFinder struct {
	Codec string

	recent uint64 // the last bytes, since a start code may span two parts
	last   Unit
}

// Read takes the next bytes of the picture. When done is true, further bytes cannot change the answer.
func (f *KeyFrameFinder) Read(b []byte) (isKey, done bool) {
	if f.Codec != H264 && f.Codec != H265 {
		return false, true
	}

	for i := 0; i < len(b) && !f.last.IsDecisive(); i++ {
		f.recent = f.recent<<8 | uint64(b[i])
		if f.recent>>16&0xffffff == 1 {
			f.last = UnitOf(f.Codec, []byte{byte(f.recent >> 8), b[i]})
		}
	}
	return f.last.IsKey(), f.last.IsDecisive()
}

// Unit returns the role of the last unit that Read has seen. It stays at the first decisive one.
func (f *KeyFrameFinder) Unit() Unit { return f.last }

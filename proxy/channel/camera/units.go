package camera

import (
	"encoding/binary"

	"srsx/proxy/media/codec"
)

// Both payload formats have the same three kinds of packets: a NAL unit, several units with their lengths, and a
// fragment of a unit (RFC 6184, section 5.2; RFC 7798, section 4.4).
const (
	avcAggregate, avcFragment   = 24, 28
	hevcAggregate, hevcFragment = 48, 49

	firstFragment, lastFragment = 0x80, 0x40
)

// read implements [depacketizer].
func (v *video) read(p packet) {
	b := p.payload
	if len(b) < 2 {
		return
	}

	isAVC := v.sets.codec == codec.H264
	switch kind := v.typeOf(b); {
	case isAVC && kind == avcFragment:
		v.addFragment([]byte{b[0]&0xe0 | b[1]&0x1f}, b[1], b[2:], p.stamp)
	case !isAVC && kind == hevcFragment && len(b) > 2:
		v.addFragment([]byte{b[0]&0x81 | b[2]&0x3f<<1, b[1]}, b[2], b[3:], p.stamp)
	case isAVC && kind == avcAggregate:
		v.addAggregate(b[1:], p.stamp)
	case !isAVC && kind == hevcAggregate:
		v.addAggregate(b[2:], p.stamp)
	default:
		v.endFragments()
		v.addUnits(b, p.stamp)
	}

	if p.isMarked && len(v.fragments) == 0 {
		v.mark()
	}
}

func (v *video) typeOf(unit []byte) byte {
	if v.sets.codec == codec.H264 {
		return unit[0] & 0x1f
	}
	return unit[0] >> 1 & 0x3f
}

// isForDecoder reports whether a NAL unit is valid, and of no type that the codec leaves to RTP and to makers.
func (v *video) isForDecoder(unit []byte) bool {
	const forbiddenBit = 0x80

	if len(unit) < 2 || unit[0]&forbiddenBit != 0 {
		return false
	}
	if v.sets.codec == codec.H264 {
		return v.typeOf(unit) > 0 && v.typeOf(unit) < avcAggregate
	}
	return v.typeOf(unit) < hevcAggregate
}

func (v *video) addAggregate(b []byte, stamp uint32) {
	v.endFragments()

	for len(b) > 2 {
		end := 2 + int(binary.BigEndian.Uint16(b))
		if end > len(b) {
			return
		}

		v.addUnits(b[2:end], stamp)
		b = b[end:]
	}
}

// addFragment takes the header that the whole unit has, the fragment's own flags, and its data.
func (v *video) addFragment(header []byte, flags byte, data []byte, stamp uint32) {
	if flags&firstFragment != 0 {
		v.endFragments()
		v.fragments = append(v.fragments, header...)
		v.fragmentsStamp = stamp
	}
	if len(v.fragments) == 0 || len(v.fragments) > maxPicture {
		v.fragments = v.fragments[:0]
		return
	}

	v.fragments = append(v.fragments, data...)
	if flags&lastFragment != 0 {
		v.endFragments()
	}
}

// endFragments also runs when another unit starts, because some cameras flag no fragment as the last.
func (v *video) endFragments() {
	v.addUnits(v.fragments, v.fragmentsStamp)
	v.fragments = v.fragments[:0]
}

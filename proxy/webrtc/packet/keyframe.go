package packet

import "github.com/pion/rtp/codecs"

// StartsKeyFrame reports whether an RTP payload begins a key frame or its parameter sets. With an
// unknown codec, any packet may.
func StartsKeyFrame(codec string, b []byte) bool {
	if len(b) < 2 {
		return false
	}
	switch codec {
	case "H264":
		return startsH264(b)
	case "H265":
		return startsH265(b)
	case "VP8":
		// RFC 7741 section 4.3: the start of partition 0, without the inter-frame bit.
		var p codecs.VP8Packet
		frame, err := p.Unmarshal(b)
		return err == nil && p.S == 1 && p.PID == 0 && len(frame) > 0 && frame[0]&1 == 0
	case "VP9":
		// RFC 9628 section 4.2: the start of an unpredicted frame in the base layer.
		const predicted, layers, begins, picture = 0x40, 0x20, 0x08, 0x80
		if b[0]&(predicted|begins) != begins {
			return false
		}
		at := 1
		if b[0]&picture != 0 {
			at += 1 + int(b[1]>>7)
		}
		return b[0]&layers == 0 || (at < len(b) && b[at]>>1&7 == 0)
	case "AV1":
		return b[0]&0x08 != 0 // the N bit: a new coded video sequence
	default:
		return true
	}
}

// startsH264 looks for an SPS or an IDR slice (RFC 6184 section 5).
func startsH264(b []byte) bool {
	const (
		idr, sps            = 5, 7
		aggregate, fragment = 24, 28 // STAP-A, FU-A
	)
	kind := b[0] & 31
	switch {
	case kind == aggregate && len(b) > 3:
		kind = b[3] & 31
	case kind == fragment:
		if b[1]&0x80 == 0 {
			return false
		}
		kind = b[1] & 31
	default:
	}
	return kind == idr || kind == sps
}

// startsH265 is the same for RFC 7798 section 4.4.
func startsH265(b []byte) bool {
	const (
		firstIRAP, lastIRAP = 16, 23
		vps, sps            = 32, 33
		aggregate, fragment = 48, 49
	)
	kind := b[0] >> 1 & 63
	switch {
	case kind == aggregate && len(b) > 4:
		kind = b[4] >> 1 & 63
	case kind == fragment && len(b) > 2:
		if b[2]&0x80 == 0 {
			return false
		}
		kind = b[2] & 63
	default:
	}
	return (kind >= firstIRAP && kind <= lastIRAP) || kind == vps || kind == sps
}

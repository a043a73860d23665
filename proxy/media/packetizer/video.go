package packetizer

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"github.com/bluenviron/gortsplib/v5/pkg/format/rtpav1"
	"github.com/bluenviron/gortsplib/v5/pkg/format/rtph264"
	"github.com/bluenviron/gortsplib/v5/pkg/format/rtph265"
	"github.com/bluenviron/gortsplib/v5/pkg/format/rtpvp9"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/av1"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/h264"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/h265"

	"srsx/proxy/media/codec"
	"srsx/proxy/media/tag"
)

func videoPayload(name string) payload {
	p := payload{number: typeVideo, name: strings.ReplaceAll(name, ".", ""), rate: videoRate}

	switch name {
	case codec.H264: // RFC 6184
		p.encoder = &rtph264.Encoder{PacketizationMode: 1, PayloadMaxSize: maxPayload}
	case codec.H265: // RFC 7798
		p.encoder = &rtph265.Encoder{PayloadMaxSize: maxPayload}
	case codec.AV1:
		p.encoder = &rtpav1.Encoder{PayloadMaxSize: maxPayload}
	case codec.VP9: // RFC 9628
		p.encoder = oneUnit{&rtpvp9.Encoder{PayloadMaxSize: maxPayload}}
	}

	return p
}

// av1Units returns the OBUs of a temporal unit without its delimiter, or nil if it is malformed.
func av1Units(frame []byte) [][]byte {
	var units av1.Bitstream
	if units.Unmarshal(frame) != nil {
		return nil
	}

	return slices.DeleteFunc(units, func(obu []byte) bool { return av1.OBUType(obu[0]>>3&0x0f) == av1.OBUTypeTemporalDelimiter })
}

// Kinds of parameter sets, in the order in which a decoder needs them.
const (
	vps = iota
	sps
	pps
	setKinds
)

// maxSets bounds the parameter sets of one kind that are repeated. Encoders have one or two.
const maxSets = 8

// parameterSets holds the latest ones of H.264 or H.265, from a header or from a picture.
type parameterSets struct {
	byKind [setKinds][][]byte
	areNew bool // a header has come since the last picture
}

// setKind returns false for a NAL unit that is no parameter set.
func setKind(name string, unit []byte) (kind int, isSet bool) {
	if len(unit) < 2 || len(unit) > codec.MaxHeader {
		return 0, false
	}

	if name == codec.H264 {
		kind = sps + int(unit[0]&0x1f) - int(h264.NALUTypeSPS)
		return kind, kind == sps || kind == pps
	}

	kind = int(unit[0]>>1&0x3f) - int(h265.NALUType_VPS_NUT)

	return kind, kind >= vps && kind <= pps
}

func (s *parameterSets) readHeader(name string, record []byte) {
	units, _ := codec.ParameterSets(name, record)
	s.note(name, units)
	s.areNew = true
}

// note replaces each kind of set that units have, and reports whether they have an SPS and a PPS.
func (s *parameterSets) note(name string, units [][]byte) (areComplete bool) {
	var found [setKinds][][]byte
	for _, unit := range units {
		if kind, isSet := setKind(name, unit); isSet && len(found[kind]) < maxSets {
			found[kind] = append(found[kind], unit)
			s.byKind[kind] = found[kind]
		}
	}

	return found[sps] != nil && found[pps] != nil
}

// complete returns the NAL units of a picture, after the sets that it needs. RTP's marker bit replaces the delimiter.
func (s *parameterSets) complete(p *tag.Part) [][]byte {
	isDelimiter := func(unit []byte) bool { return codec.UnitOf(p.Codec, unit) == codec.Delimiter }
	units := slices.DeleteFunc(slices.Collect(codec.Units(p.Data)), isDelimiter)
	if len(units) == 0 {
		return nil
	}

	hasSets := s.note(p.Codec, units)
	needsSets := p.Kind == tag.KeyFrame || s.areNew
	s.areNew = false
	if hasSets || !needsSets {
		return units
	}

	return slices.Concat(s.byKind[vps], s.byKind[sps], s.byKind[pps], units)
}

// parameters returns the value of a=fmtp, or "". It has only the first set of each kind, because MediaMTX reads no lists.
func (s *parameterSets) parameters(name string) string {
	const avcMode = "packetization-mode=1"

	first := func(kind int) string { return base64.StdEncoding.EncodeToString(s.byKind[kind][0]) }
	hasSets := s.byKind[sps] != nil && s.byKind[pps] != nil && len(s.byKind[sps][0]) >= 4

	switch {
	case name == codec.H264 && hasSets:
		return fmt.Sprintf("%s;profile-level-id=%X;sprop-parameter-sets=%s,%s", avcMode, s.byKind[sps][0][1:4], first(sps), first(pps))
	case name == codec.H264:
		return avcMode
	case name == codec.H265 && hasSets && s.byKind[vps] != nil:
		return fmt.Sprintf("sprop-vps=%s;sprop-sps=%s;sprop-pps=%s", first(vps), first(sps), first(pps))
	default:
		return ""
	}
}

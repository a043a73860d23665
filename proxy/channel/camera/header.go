package camera

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/h264"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/h265"

	"srsx/proxy/media/codec"
	"srsx/proxy/media/tag"
)

const maxBuffered = 16 // pictures in a decoder (H.264, annex A.3.1; H.265, annex A.4.2)

// parameterSets are the latest ones, from the SDP or from the stream.
type parameterSets struct {
	codec         string
	vps, sps, pps []byte

	header  []byte // the last one that was made
	reorder int    // pictures, as its SPS announces them
}

// read keeps a NAL unit if it is a parameter set.
func (s *parameterSets) read(unit []byte) {
	if len(unit) == 0 || len(unit) > codec.MaxHeader {
		return
	}

	isAVC := s.codec == codec.H264
	hevcType := h265.NALUType(unit[0] >> 1 & 0x3f)
	switch {
	case codec.UnitOf(s.codec, unit) == codec.SPS:
		s.sps = bytes.Clone(unit)
	case isAVC && h264.NALUType(unit[0]&0x1f) == h264.NALUTypePPS, !isAVC && hevcType == h265.NALUType_PPS_NUT:
		s.pps = bytes.Clone(unit)
	case !isAVC && hevcType == h265.NALUType_VPS_NUT:
		s.vps = bytes.Clone(unit)
	}
}

// newHeader returns the body of FLV's sequence header, or nil if a set is missing or none has changed.
func (s *parameterSets) newHeader() []byte {
	makeRecord := s.hevcRecord
	if s.codec == codec.H264 {
		makeRecord = s.avcRecord
	}

	record, reorder := makeRecord()
	header := append(tag.Head(s.codec, tag.Header, 0), record...)
	if record == nil || bytes.Equal(header, s.header) {
		return nil
	}

	s.header = bytes.Clone(header)
	s.reorder = int(min(reorder, maxBuffered))
	return header
}

// avcRecord follows ISO 14496-15, section 5.3.3.1. Decoders forgive more than the parser does, so the SPS
// need not be valid.
func (s *parameterSets) avcRecord() (record []byte, reorder uint32) {
	if len(s.sps) < 4 || s.pps == nil {
		return nil, 0
	}

	var sps h264.SPS
	err := sps.Unmarshal(s.sps)
	if err == nil && sps.VUI != nil && sps.VUI.BitstreamRestriction != nil {
		reorder = sps.VUI.BitstreamRestriction.MaxNumReorderFrames
	}

	record = appendSet([]byte{1, s.sps[1], s.sps[2], s.sps[3], 0xff, 0xe1}, s.sps)
	return appendSet(append(record, 1), s.pps), reorder
}

// hevcRecord follows ISO 14496-15, section 8.3.3.1. What it needs comes early in the SPS, so the first one need not be valid.
func (s *parameterSets) hevcRecord() (record []byte, reorder uint32) {
	const profileAt, profileEnd = 3, 15 // the general profile, tier and level in the SPS

	plain := h264.EmulationPreventionRemove(s.sps)
	if len(plain) < profileEnd || s.vps == nil || s.pps == nil {
		return nil, 0
	}

	var sps h265.SPS
	err := sps.Unmarshal(s.sps)
	if err != nil && s.header != nil { // more likely damage, which can crash SRS
		return nil, 0
	}

	layers := (sps.MaxSubLayersMinus1+1)<<3 | plain[2]&1<<2
	record = slices.Concat([]byte{1}, plain[profileAt:profileEnd], []byte{
		0xf0, 0, 0xfc, // no segmentation or parallelism
		0xfc | byte(sps.ChromaFormatIdc), 0xf8 | byte(sps.BitDepthLumaMinus8), 0xf8 | byte(sps.BitDepthChromaMinus8),
		0, 0, layers | (codec.LengthSize - 1), // no frame rate
		3, // arrays
	})
	for _, set := range [][]byte{s.vps, s.sps, s.pps} {
		record = appendSet(append(record, set[0]>>1&0x3f, 0, 1), set)
	}

	return record, slices.Max(append(sps.MaxNumReorderPics, 0))
}

func appendSet(record, set []byte) []byte {
	return append(binary.BigEndian.AppendUint16(record, uint16(len(set))), set...)
}

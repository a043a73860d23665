package describe

import (
	"encoding/binary"
	"hash/fnv"
	"math"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/ac3"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/av1"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/h264"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/h265"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/mpeg1audio"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/mpeg4audio"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/vp9"
)

// Codecs of which several formats need the name.
const (
	vp8       = "VP8"
	dolby     = "AC-3"
	dolbyPlus = "E-AC-3"
	pcma      = "G.711 A-law"
	pcmu      = "G.711 mu-law"
)

// maxHeader bounds the bytes of a parameter set that are parsed.
const maxHeader = 4096

// format is what the headers of a codec say. A header that cannot be read changes nothing.
type format struct {
	codec         string
	sum           uint32 // of the last header, which streams repeat
	sampleRate    uint32
	width, height uint16
	channels      uint8
	profile       uint8 // as the codec numbers it; see profileName
}

// isNew reports whether a header is worth parsing.
func (t *track) isNew(header []byte) bool {
	if len(header) > maxHeader {
		return false
	}
	hash := fnv.New32a() // unlike CRC-32, it lets the header stay on the stack
	_, _ = hash.Write(header)
	sum := hash.Sum32()
	if sum == t.sum {
		return false
	}
	t.sum = sum
	t.meter.reordered = false
	return true
}

func (f *format) setSize(width, height int) {
	if min(width, height) > 0 && max(width, height) <= math.MaxUint16 {
		f.width = uint16(width)
		f.height = uint16(height)
	}
}

// readNAL reads a NAL unit of H.264 or H.265 if it is a sequence parameter set.
func (t *track) readNAL(unit []byte) {
	if len(unit) == 0 {
		return
	}
	switch {
	case t.codec == H264 && h264.NALUType(unit[0]&0x1f) == h264.NALUTypeSPS:
		var sps h264.SPS
		if t.isNew(unit) && sps.Unmarshal(unit) == nil {
			t.setSize(sps.Width(), sps.Height())
			t.profile = sps.ProfileIdc
		}
	case t.codec == H265 && h265.NALUType(unit[0]>>1&0x3f) == h265.NALUType_SPS_NUT:
		var sps h265.SPS
		if t.isNew(unit) && sps.Unmarshal(unit) == nil {
			t.setSize(sps.Width(), sps.Height())
			t.profile = sps.ProfileTierLevel.GeneralProfileIdc
		}
	}
}

// profileName names the profile (H.264, annex A.2; H.265, annex A.3; ISO 14496-3, table 1.17).
func (f *format) profileName() string {
	switch f.codec {
	case H264:
		return map[uint8]string{66: "Baseline", 77: "Main", 88: "Extended", 100: "High", 110: "High 10", 122: "High 4:2:2", 244: "High 4:4:4"}[f.profile]
	case H265:
		return map[uint8]string{1: "Main", 2: "Main 10", 3: "Main Still Picture", 4: "Range Extensions"}[f.profile]
	case AAC:
		return map[uint8]string{2: "LC", 5: "HE", 29: "HEv2"}[f.profile]
	case MP3:
		return map[uint8]string{2: "Layer II"}[f.profile]
	default:
		return ""
	}
}

// readUnits reads count NAL units that have lengths of two bytes, and returns what follows them.
func (t *track) readUnits(b []byte, count int) []byte {
	for ; count > 0 && len(b) >= 2; count-- {
		end := 2 + int(binary.BigEndian.Uint16(b))
		if end > len(b) {
			return nil
		}
		t.readNAL(b[2:end])
		b = b[end:]
	}
	return b
}

// readAVCConfig reads an AVCDecoderConfigurationRecord (ISO 14496-15, section 5.3.3.1).
func (t *track) readAVCConfig(b []byte) {
	const head = 6
	if len(b) > head {
		t.readUnits(b[head:], 1)
	}
}

// readHEVCConfig reads an HEVCDecoderConfigurationRecord (ISO 14496-15, section 8.3.3.1).
func (t *track) readHEVCConfig(b []byte) {
	const head, arrayHead = 23, 3
	b = b[min(head, len(b)):min(maxHeader, len(b))]
	for len(b) > arrayHead {
		b = t.readUnits(b[arrayHead:], int(binary.BigEndian.Uint16(b[1:])))
	}
}

// readAV1Config reads an AV1CodecConfigurationRecord (AV1 in ISOBMFF, section 2.3.3). Its first OBU is
// the sequence header.
func (t *track) readAV1Config(b []byte) {
	const head, hasSize = 4, 0x02
	if len(b) < head+2 || b[head]&hasSize == 0 {
		return
	}
	size, n := binary.Uvarint(b[head+1:])
	if n <= 0 || size > uint64(len(b)-head-1-n) {
		return
	}
	t.readAV1Header(append([]byte{b[head] &^ hasSize}, b[head+1+n:][:size]...))
}

// readAV1Header reads an OBU without a size field if it is a sequence header.
func (t *track) readAV1Header(obu []byte) {
	var header av1.SequenceHeader
	if t.isNew(obu) && header.Unmarshal(obu) == nil {
		t.setSize(header.Width(), header.Height())
	}
}

// readVP9KeyFrame reads the size, which only key frames have.
func (f *format) readVP9KeyFrame(b []byte) {
	var header vp9.Header
	if header.Unmarshal(b) == nil {
		f.setSize(header.Width(), header.Height())
	}
}

// readVP8KeyFrame reads the size (RFC 6386, section 9.1).
func (f *format) readVP8KeyFrame(b []byte) {
	const end, sizeMask = 10, 0x3fff
	if len(b) >= end && string(b[3:6]) == "\x9d\x01\x2a" {
		f.setSize(int(binary.LittleEndian.Uint16(b[6:])&sizeMask), int(binary.LittleEndian.Uint16(b[8:])&sizeMask))
	}
}

// readAACConfig reads an AudioSpecificConfig (ISO 14496-3, section 1.6.2.1).
func (t *track) readAACConfig(b []byte) {
	const sevenPointOne = 7 // the lower configurations are counts of channels
	var config mpeg4audio.AudioSpecificConfig
	if !t.isNew(b) || config.Unmarshal(b) != nil {
		return
	}
	t.sampleRate = uint32(max(config.SampleRate, config.ExtensionSampleRate))
	t.channels = config.ChannelConfig
	if config.ChannelConfig == sevenPointOne {
		t.channels = 8
	}
	if config.ExtensionType == mpeg4audio.ObjectTypePS {
		t.channels = 2
	}
	t.profile = uint8(max(config.Type, config.ExtensionType))
}

// readOpusHead reads an identification header (RFC 7845, section 5.1).
func (f *format) readOpusHead(b []byte) {
	const atChannels = 9
	f.sampleRate = 48_000 // decoders always run at this rate
	if len(b) > atChannels && string(b[:8]) == "OpusHead" {
		f.channels = b[atChannels]
	}
}

// readSoundFrame reads the start of a frame, for the codecs that have no other header.
func (f *format) readSoundFrame(b []byte) {
	const syncInfo = 5 // bytes
	switch f.codec {
	case MP3:
		var header mpeg1audio.FrameHeader
		if header.Unmarshal(b) != nil {
			return
		}
		f.profile = header.Layer
		f.sampleRate = uint32(header.SampleRate)
		f.channels = 2
		if header.ChannelMode == mpeg1audio.ChannelModeMono {
			f.channels = 1
		}
	case dolby:
		var info ac3.SyncInfo
		var stream ac3.BSI
		if info.Unmarshal(b) == nil && stream.Unmarshal(b[syncInfo:]) == nil {
			f.sampleRate = uint32(info.SampleRate())
			f.channels = uint8(stream.ChannelCount())
		}
	}
}

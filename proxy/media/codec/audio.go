package codec

import (
	"bytes"
	"encoding/binary"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/ac3"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/eac3"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/mpeg1audio"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/mpeg4audio"
)

// opusRate is the rate in Hz at which every decoder of Opus runs.
const opusRate = 48_000

// readAAC reads an AudioSpecificConfig (ISO 14496-3, section 1.6.2.1).
func (f *Format) readAAC(b []byte) {
	const (
		mainType, ltpType = 1, 4 // object types
		sevenPointOne     = 7    // the lower configurations are counts of channels
	)
	if len(b) == 0 {
		return
	}

	// mediacommon refuses Main, SSR and LTP, whose configuration has the syntax of LC.
	objectType := b[0] >> 3
	if objectType >= mainType && objectType <= ltpType {
		b = bytes.Clone(b)
		b[0] = byte(mpeg4audio.ObjectTypeAACLC)<<3 | b[0]&7
	}

	var config mpeg4audio.AudioSpecificConfig
	if config.Unmarshal(b) != nil {
		return
	}

	f.Profile = objectType
	f.SampleRate = int32(max(config.SampleRate, config.ExtensionSampleRate))
	switch {
	case config.ExtensionType == mpeg4audio.ObjectTypePS:
		f.Channels = 2
	case config.ChannelConfig == sevenPointOne:
		f.Channels = 8
	default:
		f.Channels = config.ChannelConfig
	}
}

// readOpus reads an identification header (RFC 7845, section 5.1), which enhanced RTMP may leave empty.
func (f *Format) readOpus(b []byte) {
	const atChannels = 9

	f.SampleRate = opusRate
	if len(b) > atChannels && bytes.HasPrefix(b, []byte("OpusHead")) {
		f.Channels = b[atChannels]
	}
}

// readFLAC reads a STREAMINFO block (RFC 9639, section 8.2). ffmpeg sends it without the signature and
// the block's header.
func (f *Format) readFLAC(b []byte) {
	const head, atRate, size = 8, 10, 34
	if bytes.HasPrefix(b, []byte("fLaC")) {
		b = b[min(head, len(b)):]
	}
	if len(b) < size {
		return
	}

	fields := binary.BigEndian.Uint32(b[atRate:])
	f.SampleRate = int32(fields >> 12)
	f.Channels = uint8(fields>>9&7) + 1
}

// readMP3 reads the header of a frame (ISO 11172-3, section 2.4.1.3).
func (f *Format) readMP3(b []byte) {
	// mediacommon refuses MPEG-2.5, which is MPEG-2 at half the rate with this bit cleared.
	const fullRate = 0x10
	var head [5]byte
	copy(head[:], b)
	head[1] |= fullRate

	var header mpeg1audio.FrameHeader
	if len(b) < len(head) || header.Unmarshal(head[:]) != nil {
		return
	}

	f.Profile = header.Layer
	f.SampleRate = int32(header.SampleRate)
	if b[1]&fullRate == 0 {
		f.SampleRate /= 2
	}

	f.Channels = 2
	if header.ChannelMode == mpeg1audio.ChannelModeMono {
		f.Channels = 1
	}
}

func (f *Format) readAC3(b []byte) {
	const syncInfo = 5 // bytes

	var info ac3.SyncInfo
	var stream ac3.BSI
	if info.Unmarshal(b) == nil && stream.Unmarshal(b[syncInfo:]) == nil {
		f.SampleRate = int32(info.SampleRate())
		f.Channels = uint8(stream.ChannelCount())
	}
}

func (f *Format) readEAC3(b []byte) {
	var info eac3.SyncInfo
	if info.Unmarshal(b) == nil {
		f.SampleRate = int32(info.SampleRate())
		f.Channels = uint8(info.ChannelCount())
	}
}

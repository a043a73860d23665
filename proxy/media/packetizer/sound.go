package packetizer

import (
	"errors"
	"fmt"

	"github.com/bluenviron/gortsplib/v5/pkg/format/rtplpcm"
	"github.com/bluenviron/gortsplib/v5/pkg/format/rtpmpeg1audio"
	"github.com/bluenviron/gortsplib/v5/pkg/format/rtpmpeg4audio"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/mpeg1audio"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/mpeg4audio"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/opus"
	"github.com/pion/rtp"

	"srsx/proxy/media/codec"
)

func soundPayload(f codec.Format, header []byte) payload {
	switch f.Codec {
	case codec.AAC:
		return aacPayload(f, header)
	case codec.Opus:
		return opusPayload(f)
	case codec.PCMA:
		return g711Payload(f, "PCMA", typePCMA)
	case codec.PCMU:
		return g711Payload(f, "PCMU", typePCMU)
	case codec.MP3: // RFC 2250
		return payload{number: typeMPA, name: "MPA", rate: videoRate, encoder: &rtpmpeg1audio.Encoder{PayloadMaxSize: maxPayload}}
	default:
		return payload{}
	}
}

// aacPayload follows RFC 3640, section 3.3.6. The clock of HE-AAC has the rate of its core, as MediaMTX expects.
func aacPayload(f codec.Format, config []byte) payload {
	const parameters = "streamtype=5;profile-level-id=1;mode=AAC-hbr;sizelength=13;indexlength=3;indexdeltalength=3;config=%x"

	var core mpeg4audio.AudioSpecificConfig
	if core.Unmarshal(config) == nil {
		f.SampleRate = int32(core.SampleRate)
	}

	return payload{
		number: typeSound, name: "MPEG4-GENERIC", rate: f.SampleRate, channels: f.Channels,
		parameters: fmt.Sprintf(parameters, config[:min(len(config), codec.MaxHeader)]),
		encoder:    &rtpmpeg4audio.Encoder{SizeLength: 13, IndexLength: 3, IndexDeltaLength: 3, PayloadMaxSize: maxPayload},
	}
}

// opusPayload follows RFC 7587, which always names two channels, and has no form for more.
func opusPayload(f codec.Format) payload {
	if f.Channels > 2 {
		return payload{}
	}

	p := payload{number: typeSound, name: "opus", rate: f.SampleRate, channels: 2, encoder: opusEncoder{}}
	if f.Channels != 1 {
		p.parameters = "sprop-stereo=1"
	}

	return p
}

// opusEncoder makes one packet of each frame, because Opus has no fragments.
type opusEncoder struct{}

func (opusEncoder) Init() error { return nil }

func (opusEncoder) Encode(units [][]byte) ([]*rtp.Packet, error) {
	const longest = 8000 // bytes; more than 120 ms at the highest bit rate
	if len(units[0]) > longest {
		return nil, errors.New("the frame of Opus is too long")
	}

	return []*rtp.Packet{{Version: 2, Payload: units[0]}}, nil
}

func g711Payload(f codec.Format, name string, monoType uint8) payload {
	p := payload{
		number: monoType, name: name, rate: f.SampleRate,
		encoder: oneUnit{&rtplpcm.Encoder{BitDepth: 8, ChannelCount: int(f.Channels), PayloadMaxSize: maxPayload}},
	}
	if f.Channels > 1 {
		p.number = typeSound
		p.channels = f.Channels
	}

	return p
}

// soundTicks returns the length of a frame on its RTP clock, or 0 if that is unknown.
func soundTicks(f codec.Format, frame []byte) int64 {
	switch f.Codec {
	case codec.AAC:
		return mpeg4audio.SamplesPerAccessUnit
	case codec.Opus:
		return opus.PacketDuration2(frame)
	case codec.MP3:
		var header mpeg1audio.FrameHeader
		if header.Unmarshal(frame) != nil {
			return 0
		}

		return int64(header.SampleCount() * videoRate / header.SampleRate)
	default: // G.711
		return int64(len(frame) / int(f.Channels))
	}
}

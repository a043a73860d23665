package packetizer

import (
	"math/rand/v2"
	"time"

	"github.com/bluenviron/gortsplib/v5/pkg/ntp"
	"github.com/pion/rtcp"

	"srsx/proxy/media/codec"
	"srsx/proxy/media/tag"
)

// track is one RTP stream (RFC 3550).
type track struct {
	tagType uint8
	channel uint8

	format    codec.Format // of the latest messages
	header    []byte       // the codec's latest configuration
	sets      parameterSets
	described codec.Format // what players were told
	payload   payload

	ssrc     uint32
	base     uint32 // the RTP timestamp at timestamp 0
	soundEnd int64  // of the last frame, in ticks of the RTP clock
	packets  uint32 // so far; its low bits are the sequence number
	octets   uint32 // of payload so far
}

func newTrack(tagType uint8, index int) *track {
	return &track{tagType: tagType, channel: uint8(2 * index), ssrc: rand.Uint32(), base: rand.Uint32() / 2}
}

func (t *track) takes(p *tag.Part) bool {
	hasContent := p.Kind == tag.Header || (p.IsFrame() && len(p.Data) > 0)

	return hasContent && p.Type == t.tagType && p.Track == 0
}

// observe notes what a part says about the format.
func (t *track) observe(p *tag.Part) {
	p.Update(&t.format)

	if p.Kind == tag.Header {
		t.header = p.Data
		t.sets.readHeader(p.Codec, p.Data)
	}
}

// describe settles the format, and reports whether RTP can carry it.
func (t *track) describe() bool {
	t.described = t.format
	if t.tagType == tag.Video {
		t.payload = videoPayload(t.format.Codec)
	} else {
		t.payload = soundPayload(t.format, t.header)
	}

	return t.payload.encoder != nil && t.payload.rate > 0 && t.payload.encoder.Init() == nil
}

// hasChanged reports whether the description is outdated. Pictures carry their own size and profile.
func (t *track) hasChanged() bool {
	if t.tagType == tag.Video {
		return t.format.Codec != t.described.Codec
	}

	return t.format != t.described
}

// appendFrame takes the time of decoding in ms. RTP has the time of presentation, which steps back at a B-frame.
func (t *track) appendFrame(b []byte, p *tag.Part, decoded int64) []byte {
	units := t.unitsOf(p)
	if len(units) == 0 {
		return b
	}

	packets, err := t.payload.encoder.Encode(units)
	if err != nil {
		return b
	}

	at := t.ticks(decoded + int64(p.Delay))
	if t.tagType == tag.Audio {
		at = t.joinSound(at, soundTicks(t.format, p.Data))
	}

	for _, packet := range packets {
		t.packets++
		t.octets += uint32(len(packet.Payload))

		packet.PayloadType = t.payload.number
		packet.SSRC = t.ssrc
		packet.SequenceNumber = uint16(t.packets)
		packet.Timestamp += t.base + uint32(at)

		size := packet.MarshalSize()
		b = append(appendFrameHeader(b, t.channel, size), make([]byte, size)...)
		_, _ = packet.MarshalTo(b[len(b)-size:]) // it fails only without room
	}

	return b
}

// unitsOf splits a frame as its encoder needs it. No unit is empty.
func (t *track) unitsOf(p *tag.Part) [][]byte {
	switch p.Codec {
	case codec.H264, codec.H265:
		return t.sets.complete(p)
	case codec.AV1:
		return av1Units(p.Data)
	default:
		return [][]byte{p.Data}
	}
}

func (t *track) ticks(ms int64) int64 { return ms * int64(t.payload.rate) / 1000 }

// joinSound returns the end of the previous frame, if a frame starts about there. FLV rounds to milliseconds,
// and players would fill or cut the difference.
func (t *track) joinSound(at, length int64) int64 {
	if max(at-t.soundEnd, t.soundEnd-at) < length/2 {
		at = t.soundEnd
	}

	t.soundEnd = at + length

	return at
}

// appendReport appends a sender report. GStreamer aligns only tracks that have the same CNAME.
func (t *track) appendReport(b []byte, ms int64, wall time.Time) []byte {
	report := &rtcp.SenderReport{
		SSRC: t.ssrc, NTPTime: ntp.Encode(wall), RTPTime: t.base + uint32(t.ticks(ms)),
		PacketCount: t.packets, OctetCount: t.octets,
	}
	compound, _ := rtcp.Marshal([]rtcp.Packet{report, rtcp.NewCNAMESourceDescription(t.ssrc, "srsx")}) // both are valid

	return append(appendFrameHeader(b, t.channel+1, len(compound)), compound...)
}

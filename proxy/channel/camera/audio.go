package camera

import (
	"errors"
	"slices"
	"time"

	"github.com/bluenviron/gortsplib/v5/pkg/format"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/mpeg4audio"
	"github.com/pion/rtp"

	"srsx/proxy/media/codec"
	"srsx/proxy/media/splice"
	"srsx/proxy/media/tag"
)

// audio is a track of AAC (RFC 3640) or G.711 (RFC 3551, section 4.5.14).
type audio struct {
	line    *timeline
	decoder decoder
	head    []byte // of each frame's message
	header  []byte // nil once it is sent, and for G.711

	usesMarker bool // some cameras never set it, and the decoder would wait for more fragments
}

func newAAC(f *format.MPEG4Audio, line *timeline) (track, error) {
	config, err := f.Config.Marshal()
	if err != nil || f.ClockRate() <= 0 {
		return nil, errors.ErrUnsupported
	}

	line.audio.rate = f.ClockRate()
	d, err := f.CreateDecoder()
	header := append(tag.Head(codec.AAC, tag.Header, 0), config...)

	return &audio{line: line, decoder: d, head: tag.Head(codec.AAC, tag.Frame, 0), header: header}, err
}

func newG711(f *format.G711, line *timeline) (track, error) {
	const aLaw, muLaw, rate = 0x72, 0x82, 8000 // FLV 10.1, annex E.4.2.1

	if f.SampleRate != rate || f.ChannelCount != 1 {
		return nil, errors.ErrUnsupported
	}

	line.audio.rate = rate
	head := []byte{aLaw}
	if f.MULaw {
		head = []byte{muLaw}
	}

	return &audio{line: line, decoder: wholePayload{}, head: head}, nil
}

type wholePayload struct{}

func (wholePayload) Decode(packet *rtp.Packet) ([][]byte, error) {
	return [][]byte{packet.Payload}, nil
}

func (a *audio) read(packet *rtp.Packet, now time.Time) (messages []splice.Message) {
	a.usesMarker = a.usesMarker || packet.Marker
	packet.Marker = packet.Marker || !a.usesMarker

	frames, err := a.decoder.Decode(packet)
	if err != nil || a.line.start.IsZero() { // with sound first, the channel would start without a picture
		return nil
	}

	for i, frame := range frames {
		at := a.line.timeOf(&a.line.audio, packet.Timestamp+uint32(i)*mpeg4audio.SamplesPerAccessUnit, now)
		a.line.observe(&a.line.audio, at, now)

		if a.header != nil {
			messages = append(messages, splice.Message{Type: splice.Audio, Timestamp: millis(at), Data: a.header})
			a.header = nil
		}
		messages = append(messages, splice.Message{Type: splice.Audio, Timestamp: millis(at), Data: slices.Concat(a.head, frame)})
	}

	return messages
}

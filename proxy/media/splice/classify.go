package splice

import (
	"bytes"

	"srsx/proxy/media/tag"
	"srsx/proxy/media/ts"
)

// Message is one FLV tag, RTMP media message or unit of MPEG-TS.
type Message struct {
	Type      uint8  // Audio, Video, Data, or a type of [TSSplitter]
	Timestamp uint32 // ms
	Data      []byte
}

// Message types of RTMP and FLV.
const (
	Audio = tag.Audio
	Video = tag.Video
	Data  = 18
)

// Kind is a message's role for a viewer that joins or skips ahead.
type Kind uint8

// Kinds of messages.
const (
	Frame    Kind = iota
	KeyFrame      // a viewer may start here
	Header        // metadata or codec configuration, which later frames need
)

// Track identifies an ordered sequence of frames. A header replaces the track's previous one.
type Track struct {
	Type   uint8 // message type
	id     uint8 // multitrack ID; the first is 0
	isInfo bool  // the colours or the channel layout, which a track has besides its codec's header
}

// ID returns the multitrack ID. The default track has 0.
func (t Track) ID() uint8 { return t.id }

// IsVideo reports whether the track holds pictures.
func (t Track) IsVideo() bool { return t.Type == Video }

// Classify returns the role and the track of a message. If it holds several tracks, the first decides.
func Classify(m Message) (Kind, Track) {
	switch m.Type {
	case Audio, Video:
		first := tag.First(m.Type, m.Data)
		return classifyPart(m.Type, &first)
	case tsKeyFrame:
		return KeyFrame, Track{Type: Video}
	case tsOther:
		const firstUnusedType = 0x80 // a PID has more bits than an ID

		pid := ts.PID(m.Data)
		return Frame, Track{Type: firstUnusedType + uint8(pid>>8), id: uint8(pid)}
	case tsVideo:
		return Frame, Track{Type: Video}
	}
	isMetadata := m.Type == Data && bytes.HasPrefix(m.Data, []byte("\x02\x00\x0aonMetaData"))
	if isMetadata || m.Type == tsTables {
		return Header, Track{Type: m.Type}
	}
	return Frame, Track{Type: m.Type}
}

// classifyPart takes the first part of an audio or video message.
func classifyPart(messageType uint8, p *tag.Part) (Kind, Track) {
	tr := Track{Type: messageType, id: p.Track, isInfo: p.Kind == tag.Info}

	switch {
	case p.Kind == tag.Header, p.Kind == tag.Info:
		return Header, tr
	case p.Kind == tag.KeyFrame && p.Track == 0: // key frames of other tracks follow this one
		return KeyFrame, tr
	default:
		return Frame, tr
	}
}

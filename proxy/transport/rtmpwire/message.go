// Package rtmpwire reads and writes RTMP: handshake, chunks, messages and AMF0. It parses only as
// much as a relay needs, so unknown properties, message types and codecs pass through.
package rtmpwire

import (
	"encoding/binary"

	"srsx/proxy/media/flv"
)

// The message types (RTMP 1.0 sections 5.4 and 7.1).
const (
	TypeSetChunkSize  = 1
	TypeAbort         = 2
	TypeAck           = 3
	TypeUserControl   = 4
	TypeWindowAckSize = 5
	TypePeerBandwidth = 6
	TypeAudio         = 8
	TypeVideo         = 9
	TypeDataAMF3      = 15
	TypeCommandAMF3   = 17
	TypeData          = 18
	TypeCommand       = 20
	TypeAggregate     = 22
)

// The user control events (RTMP 1.0 section 7.1.7).
const (
	EventStreamBegin = 0
	EventStreamEOF   = 1
	EventPing        = 6
	EventPong        = 7

	// EventLastOfStream is the highest event that carries a message stream ID.
	EventLastOfStream = 4
)

// Chunk streams that this side writes on.
const (
	CSIDControl = 2
	CSIDCommand = 3
	CSIDStatus  = 5
	CSIDAudio   = 6
	CSIDVideo   = 7
)

// Message is one RTMP message (RTMP 1.0 section 5.3, 6.1).
type Message struct {
	Type      uint8
	CSID      uint32 // chunk stream, 2 to 65599
	StreamID  uint32
	Timestamp uint32 // ms, wraps at 2^32
	Body      []byte
}

// IsMedia reports whether the message is audio, video or data.
func (m *Message) IsMedia() bool {
	switch m.Type {
	case TypeAudio, TypeVideo, TypeAggregate, TypeData, TypeDataAMF3:
		return true
	default:
		return false
	}
}

// Parts yields the complete messages in an aggregate (RTMP 1.0 section 7.1.6), or else m itself.
func (m *Message) Parts(yield func(Message) bool) {
	if m.Type != TypeAggregate {
		yield(*m)
		return
	}

	for part, body := *m, m.Body; len(body) >= flv.TagHeaderSize; {
		first, _ := flv.ReadTag(m.Body)
		tag, end := flv.ReadTag(body)
		part.Type = tag.Type
		part.Timestamp = m.Timestamp + tag.Timestamp - first.Timestamp
		part.Body = tag.Data
		if end > len(body) || !yield(part) {
			return
		}
		body = body[min(end+flv.TagTrailerSize, len(body)):]
	}
}

// IsEvent reports whether the message is a certain user control event.
func (m *Message) IsEvent(event uint16) bool {
	return m.Type == TypeUserControl && len(m.Body) >= 2 && binary.BigEndian.Uint16(m.Body) == event
}

// isProtocolControl reports whether the message is only for the chunk layer.
func (m *Message) isProtocolControl() bool {
	return m.Type <= TypePeerBandwidth && m.Type != TypeUserControl
}

func controlMessage(kind uint8, value uint32) *Message {
	return &Message{Type: kind, CSID: CSIDControl, Body: binary.BigEndian.AppendUint32(nil, value)}
}

// Event returns a user control message.
func Event(event uint16, value uint32) *Message {
	return &Message{Type: TypeUserControl, CSID: CSIDControl, Body: binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint16(nil, event), value)}
}

// pongFor returns the reply to a ping.
func pongFor(ping *Message) *Message {
	return &Message{Type: TypeUserControl, CSID: CSIDControl, Body: append([]byte{0, EventPong}, ping.Body[2:]...)}
}

// AppendChunks appends the message in chunks of size bytes. The first has a full header.
func (m *Message) AppendChunks(b []byte, size int) []byte {
	return m.appendChunks(b, size, 0, m.Timestamp)
}

// appendChunks starts with a header of format 0, in which stamp is the timestamp, or of format 1, in which it is a delta.
func (m *Message) appendChunks(b []byte, size int, format byte, stamp uint32) []byte {
	b = appendBasic(b, format, m.CSID)
	b = append24(b, min(stamp, extended))
	b = append24(b, uint32(len(m.Body)))
	b = append(b, m.Type)
	if format == 0 {
		b = binary.LittleEndian.AppendUint32(b, m.StreamID)
	}

	for body := m.Body; ; b = appendBasic(b, 3, m.CSID) {
		if stamp >= extended {
			b = binary.BigEndian.AppendUint32(b, stamp)
		}
		n := min(len(body), size)
		b = append(b, body[:n]...)
		body = body[n:]
		if len(body) == 0 {
			return b
		}
	}
}

func appendBasic(b []byte, format byte, csid uint32) []byte {
	switch {
	case csid < 64:
		return append(b, format<<6|byte(csid))
	case csid < 320:
		return append(b, format<<6, byte(csid-64))
	default:
		return append(b, format<<6|1, byte(csid-64), byte((csid-64)>>8))
	}
}

func append24(b []byte, v uint32) []byte { return append(b, byte(v>>16), byte(v>>8), byte(v)) }

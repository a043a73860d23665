package splice

import (
	"bytes"
	"encoding/binary"
)

// Message is one FLV tag, RTMP media message or unit of MPEG-TS.
type Message struct {
	Type      uint8  // Audio, Video, Data, or a type of [TSSplitter]
	Timestamp uint32 // ms
	Data      []byte
}

// Message types of RTMP and FLV.
const (
	Audio = 8
	Video = 9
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
	Type uint8 // message type
	id   uint8 // multitrack ID; the first is 0
	part uint8 // packet type, where a track has several headers
}

// IsVideo reports whether the track holds pictures.
func (t Track) IsVideo() bool { return t.Type == Video }

// Classify reads a message's tag header (FLV 10.1 annex E.4; enhanced RTMP v2).
func Classify(m Message) (Kind, Track) {
	switch m.Type {
	case Audio:
		return classifyAudio(m.Data)
	case Video:
		return classifyVideo(m.Data)
	case tsKeyFrame:
		return KeyFrame, Track{Type: Video}
	case tsOther:
		return Frame, Track{Type: tsOther, id: uint8(pidOf(m.Data))}
	case tsVideo:
		return Frame, Track{Type: Video}
	}
	isMetadata := m.Type == Data && bytes.HasPrefix(m.Data, []byte("\x02\x00\x0aonMetaData"))
	if isMetadata || m.Type == tsTables {
		return Header, Track{Type: m.Type}
	}
	return Frame, Track{Type: m.Type}
}

// Packet types of enhanced RTMP, for both audio and video.
const (
	sequenceStart = 0
	codedFrames   = 1
	sequenceEnd   = 2
	extraHeader   = 4 // video colour info or audio channel layout
	modEx         = 7 // extensions precede the real packet type
)

func classifyAudio(b []byte) (Kind, Track) {
	const aac, enhanced, multitrack = 10, 9, 5
	tr := Track{Type: Audio}
	if len(b) < 2 {
		return Frame, tr
	}
	switch b[0] >> 4 {
	case aac:
		if b[1] == 0 {
			return Header, tr
		}
	case enhanced:
		var packet uint8
		packet, tr.id = parseEnhanced(b, multitrack)
		if packet == sequenceStart || packet == extraHeader {
			tr.part = packet
			return Header, tr
		}
	}
	return Frame, tr
}

func classifyVideo(b []byte) (Kind, Track) {
	const (
		avc, hevc, av1 = 7, 12, 13 // the last two are unofficial but common
		key, command   = 1, 5      // frame types; a command marks the start or end of a seek
		enhanced       = 0x80      // a fourCC follows
		framesX        = 3         // codedFrames without a composition time
		multitrack     = 6
		avcHeader      = 5 // bytes before the NAL units
	)
	tr := Track{Type: Video}
	if len(b) < 2 {
		return Frame, tr
	}
	frameType := b[0] >> 4 & 7
	codec := b[0] & 0x0f
	packet := b[1]
	isKey := frameType == key
	switch {
	case b[0]&enhanced != 0:
		packet, tr.id = parseEnhanced(b, multitrack)
		if packet == extraHeader {
			tr.part = packet
			return Header, tr
		}
		isPicture := packet == codedFrames || packet == framesX
		isKey = isKey && isPicture
		if frameType == 0 {
			isKey = isIRAP(hevcPicture(b))
		}
	case codec == avc && packet == codedFrames:
		isKey = isKey || hasRecoveryPoint(b[min(avcHeader, len(b)):])
	case codec == avc, codec == hevc, codec == av1:
		isKey = isKey && packet == codedFrames // not the end of the sequence
	default:
		packet = codedFrames // older codecs have no packet type
	}
	switch {
	case packet == sequenceStart && frameType != command:
		return Header, tr
	case isKey && tr.id == 0: // key frames of other tracks follow this one
		return KeyFrame, tr
	default:
		return Frame, tr
	}
}

// parseEnhanced returns the packet type and first track ID of an enhanced RTMP message. Malformed
// input counts as sequenceEnd, which has no effect.
func parseEnhanced(b []byte, multitrack uint8) (packet, id uint8) {
	packet = b[0] & 0x0f
	b = b[1:]
	for packet == modEx && len(b) > 0 {
		size := int(b[0]) + 1
		from := 1
		if size == 256 && len(b) > 2 {
			size = int(binary.BigEndian.Uint16(b[1:])) + 1
			from = 3
		}
		if len(b) <= from+size {
			return sequenceEnd, 0
		}
		packet = b[from+size] & 0x0f
		b = b[from+size+1:]
	}
	if packet != multitrack {
		return packet, 0
	}
	const atID = 1 + 4 // after the packet type and the fourCC
	if len(b) <= atID {
		return sequenceEnd, 0
	}
	return b[0] & 0x0f, b[atID]
}

// CodecOf returns the codec ID of an audio or video message that is not empty. All codecs of
// enhanced RTMP count as one.
func CodecOf(m Message) uint8 {
	const enhanced = 0x80
	first := m.Data[0]
	switch {
	case m.Type == Audio:
		return first >> 4
	case first&enhanced != 0:
		return enhanced
	default:
		return first & 0x0f
	}
}

// compositionTime returns how many ms after its timestamp a picture is shown, or 0 if that is unknown.
func compositionTime(m Message) uint32 {
	const avc, hevc, enhanced, limit = 7, 12, 0x80, 1000
	var ms uint32
	b := m.Data
	switch {
	case isTS(m):
		stamps := stampsOf(payloadOf(b[:tsPacket]))
		if len(stamps) > stampSize {
			ms = uint32((readStamp(stamps) - readStamp(stamps[stampSize:])) % clockWrap / ticksPerMS)
		}
	case m.Type != Video || len(b) < 8:
	case CodecOf(m) == avc, CodecOf(m) == hevc:
		ms = binary.BigEndian.Uint32(b[1:]) & 0xffffff
	case b[0]&0x8f == enhanced|codedFrames:
		fourCC := string(b[1:5])
		if fourCC == "avc1" || fourCC == "hvc1" {
			ms = binary.BigEndian.Uint32(b[4:]) & 0xffffff
		}
	}
	if ms > limit { // or negative
		return 0
	}
	return ms
}

package ts

import (
	"encoding/binary"
	"iter"

	"srsx/proxy/media/codec"
)

// Section returns a table's bytes between its length and its CRC (section 2.4.4).
func Section(payload []byte) []byte {
	const crc = 4
	if len(payload) == 0 || len(payload) < 1+int(payload[0])+3 {
		return nil
	}
	table := payload[1+int(payload[0]):]
	length := int(table[1]&0x0f)<<8 | int(table[2])
	if length < crc || len(table) < 3+length {
		return nil
	}
	return table[3 : 3+length-crc]
}

// FirstProgram returns the PID of the first program's PMT, -1 if there is none.
func FirstProgram(payload []byte) int {
	const head, entry = 5, 4
	table := Section(payload)
	for at := head; at+entry <= len(table); at += entry {
		if program := int(table[at])<<8 | int(table[at+1]); program != 0 {
			return int(table[at+2]&0x1f)<<8 | int(table[at+3])
		}
	}
	return -1
}

// StreamList returns the part of a PMT that lists the elementary streams (section 2.4.4.8).
func StreamList(payload []byte) []byte {
	const head = 9
	table := Section(payload)
	if len(table) < head {
		return nil
	}
	return table[min(head+int(table[7]&0x0f)<<8+int(table[8]), len(table)):]
}

// Stream is an elementary stream in a PMT.
type Stream struct {
	PID         int
	Codec       string // empty for subtitles and other data
	IsVideo     bool
	Descriptors []byte
}

// Streams yields the entries of a [StreamList].
func Streams(list []byte) iter.Seq[Stream] {
	const entry = 5 // bytes before the descriptors

	return func(yield func(Stream) bool) {
		for len(list) >= entry {
			end := min(entry+int(binary.BigEndian.Uint16(list[3:])&0x0fff), len(list))
			s := Stream{PID: int(binary.BigEndian.Uint16(list[1:]) & 0x1fff), Descriptors: list[entry:end]}
			s.Codec, s.IsVideo = streamCodec(list[0], s.Descriptors)
			if !yield(s) {
				return
			}
			list = list[end:]
		}
	}
}

// FirstVideo returns the PID and the codec of the first video in a [StreamList], or -1.
func FirstVideo(list []byte) (pid int, name string) {
	for s := range Streams(list) {
		if s.IsVideo {
			return s.PID, s.Codec
		}
	}
	return -1, ""
}

// streamCodec names a stream type (table 2-34). The name is empty for subtitles and other data.
func streamCodec(streamType uint8, descriptors []byte) (name string, isVideo bool) {
	const private = 0x06
	switch streamType {
	case 0x01, 0x02:
		return "MPEG-2", true
	case 0x10:
		return "MPEG-4", true
	case 0x1b:
		return codec.H264, true
	case 0x24:
		return codec.H265, true
	case 0x33:
		return codec.H266, true
	case 0x03, 0x04:
		return codec.MP3, false
	case 0x0f:
		return codec.AAC, false
	case 0x11:
		return "AAC LATM", false
	case 0x81:
		return codec.AC3, false
	case 0x87:
		return codec.EAC3, false
	case private:
		return privateCodec(descriptors)
	default:
		return "", false
	}
}

// privateCodec reads the descriptors of a stream of private data (ETSI EN 300 468, section 6.1).
func privateCodec(descriptors []byte) (name string, isVideo bool) {
	const registration, dvbAC3, dvbEAC3 = 0x05, 0x6a, 0x7a
	registered := string(Descriptor(descriptors, registration))
	switch {
	case registered == "Opus":
		return codec.Opus, false
	case registered == "AV01":
		return codec.AV1, true
	case registered == "AC-3", Descriptor(descriptors, dvbAC3) != nil:
		return codec.AC3, false
	case Descriptor(descriptors, dvbEAC3) != nil:
		return codec.EAC3, false
	default:
		return "", false
	}
}

// Descriptor returns the content of the first descriptor with a tag, or nil.
func Descriptor(b []byte, wanted uint8) []byte {
	for len(b) >= 2 {
		end := min(2+int(b[1]), len(b))
		if b[0] == wanted {
			return b[2:end]
		}
		b = b[end:]
	}
	return nil
}

// Package flv reads and writes the FLV container (FLV 10.1, annex E). It does no I/O.
package flv

import (
	"encoding/binary"
	"math/bits"

	"srsx/proxy/media/splice"
)

// Tracks is a set of media types, with the bits of the FLV header.
type Tracks uint8

// Media types.
const (
	Video Tracks = 1
	Audio Tracks = 4
)

// TracksOf returns the media type of a message type, or 0 for data.
func TracksOf(messageType uint8) Tracks {
	switch messageType {
	case splice.Audio:
		return Audio
	case splice.Video:
		return Video
	default:
		return 0
	}
}

const signature = "FLV\x01"

// Sizes in bytes.
const (
	HeaderSize     = dataOffset + TagTrailerSize // the header ends with the trailer of an empty tag
	TagHeaderSize  = 11                          // before the payload of a tag
	TagTrailerSize = 4                           // after the payload: the size of the tag

	dataOffset = 9
)

// AppendHeader appends the header of a body that has these tracks.
func AppendHeader(b []byte, tracks Tracks) []byte {
	b = append(b, signature...)
	b = append(b, byte(tracks))
	b = binary.BigEndian.AppendUint32(b, dataOffset)
	return binary.BigEndian.AppendUint32(b, 0)
}

// TagSize returns how many bytes [AppendTag] appends.
func TagSize(m splice.Message) int { return TagHeaderSize + len(m.Data) + TagTrailerSize }

// AppendTag appends a message as a tag.
func AppendTag(b []byte, m splice.Message) []byte {
	n := len(m.Data)
	at := m.Timestamp
	b = append(b, m.Type, byte(n>>16), byte(n>>8), byte(n))
	b = append(b, byte(at>>16), byte(at>>8), byte(at), byte(at>>24), 0, 0, 0)
	b = append(b, m.Data...)
	return binary.BigEndian.AppendUint32(b, uint32(TagHeaderSize+n))
}

// SetTime overwrites the timestamp of the tag at the start of b.
func SetTime(b []byte, at uint32) {
	binary.BigEndian.PutUint32(b[4:], bits.RotateLeft32(at, 8)) // the highest byte comes last
}

// ReadTag returns the tag at the start of b, and where its payload ends. If that is beyond b, the message
// has as much of the payload as b. b must have at least TagHeaderSize bytes.
func ReadTag(b []byte) (m splice.Message, end int) {
	end = TagHeaderSize + int(binary.BigEndian.Uint32(b)&0xffffff)
	at := bits.RotateLeft32(binary.BigEndian.Uint32(b[4:]), -8)
	return splice.Message{Type: b[0], Timestamp: at, Data: b[TagHeaderSize:min(end, len(b))]}, end
}

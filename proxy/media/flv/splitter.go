package flv

import (
	"encoding/binary"
	"errors"

	"srsx/proxy/media/splice"
)

// Preamble is the type of the message that stands for the FLV header. No tag has this type.
const Preamble = 0x80

var errNotFLV = errors.New("body is not FLV")

// Splitter splits an FLV body into messages: a [Preamble] without data, then one for each tag. The
// zero value is ready.
type Splitter struct {
	started bool
	tracks  Tracks
}

// Tracks returns the tracks that the header announces, or 0 before the header.
func (s *Splitter) Tracks() Tracks { return s.tracks }

// Split returns the message at the start of b, which it refers to, and its size in b. With size 0
// the message is incomplete, and the next call must bring the same bytes and more.
func (s *Splitter) Split(b []byte) (m splice.Message, size int, err error) {
	const reservedBits = 0xc0
	if !s.started {
		return s.splitHeader(b)
	}
	if len(b) < TagHeaderSize {
		return m, 0, nil
	}

	m, size = ReadTag(b)
	if m.Type&reservedBits != 0 {
		return splice.Message{}, 0, errNotFLV
	}
	if len(b) < size+TagTrailerSize {
		return splice.Message{}, 0, nil
	}
	return m, size + TagTrailerSize, nil
}

func (s *Splitter) splitHeader(b []byte) (m splice.Message, size int, err error) {
	n := min(len(b), len(signature))
	switch {
	case string(b[:n]) != signature[:n]:
		return m, 0, errNotFLV
	case len(b) < HeaderSize:
		return m, 0, nil
	case binary.BigEndian.Uint32(b[5:]) != dataOffset:
		return m, 0, errNotFLV
	}
	s.started = true
	s.tracks = Tracks(b[4])
	return splice.Message{Type: Preamble}, HeaderSize, nil
}

// IsWhole reports whether b consists of whole tags that follow the header. It changes nothing.
func (s *Splitter) IsWhole(b []byte) bool {
	for s.started && len(b) > 0 {
		_, size, err := s.Split(b)
		if size == 0 || err != nil {
			return false
		}
		b = b[size:]
	}
	return len(b) == 0
}

package loadtest

import (
	"encoding/binary"
	"errors"
)

// decoder extracts frames from the bytes of a connection.
type decoder interface {
	// strip removes transport framing in place and returns the new length of b. It sees each byte
	// once.
	strip(b []byte) int
	// take passes each complete frame to the session and returns the bytes consumed. A frame is
	// valid only during the call. The next call starts with the remaining bytes.
	take(b []byte, to *session) (int, error)
}

// Types of RTMP messages and FLV tags.
const (
	typeAudio = 8
	typeVideo = 9
)

// rtmpDecoder reads chunks of any size and form.
type rtmpDecoder struct {
	size    int // of the other side's chunks
	streams map[uint32]*chunkStream
}

// chunkStream holds the last header and the partial message of a chunk stream.
type chunkStream struct {
	kind     byte
	extended bool
	length   int
	body     []byte
}

func newRTMPDecoder() *rtmpDecoder {
	return &rtmpDecoder{size: 128, streams: make(map[uint32]*chunkStream)}
}

func (d *rtmpDecoder) strip(b []byte) int { return len(b) }

func (d *rtmpDecoder) take(b []byte, to *session) (taken int, err error) {
	for {
		n, err := d.chunk(b[taken:], to)
		if n == 0 || err != nil {
			return taken, err
		}
		taken += n
	}
}

var errChunk = errors.New("invalid RTMP chunk")

// chunk reads one chunk if it is whole, and returns its size (RTMP 1.0 section
// 5.3.1): a basic header of 1 to 3 bytes; a message header of 11, 7, 3 or none;
// an extended timestamp if the 24 bits of the last one are all set; payload.
func (d *rtmpDecoder) chunk(b []byte, to *session) (int, error) {
	const longest = 3 + 11 + 4
	var padded [longest]byte // so that parsing a partial header stays in bounds
	copy(padded[:], b)
	format := padded[0] >> 6
	id := uint32(padded[0] & 0x3f)
	at := 1
	switch id {
	case 0:
		id = 64 + uint32(padded[1])
		at = 2
	case 1:
		id = 64 + uint32(padded[1]) + uint32(padded[2])<<8
		at = 3
	}
	header := [4]int{11, 7, 3, 0}[format]
	if len(b) < at+header {
		return 0, nil
	}
	s := d.streams[id]
	if s == nil {
		if format > 1 {
			return 0, errChunk
		}
		s = &chunkStream{}
		d.streams[id] = s
	}
	if format < 3 {
		s.extended = uint24(padded[at:]) == 0xffffff
	}
	if format < 2 {
		s.length = uint24(padded[at+3:])
		s.kind = padded[at+6]
	}
	at += header
	if s.extended {
		at += 4
	}
	payload := min(s.length-len(s.body), d.size)
	if len(b) < at+payload {
		return 0, nil
	}
	return at + payload, d.payload(s, b[at:at+payload], to)
}

func (d *rtmpDecoder) payload(s *chunkStream, b []byte, to *session) error {
	if len(s.body) > 0 || len(b) < s.length {
		s.body = append(s.body, b...)
		b = s.body
	}
	if len(b) < s.length {
		return nil
	}
	s.body = s.body[:0]
	const setChunkSize = 1
	switch s.kind {
	case typeVideo:
		to.frame(b)
	case typeAudio:
		to.sound(b)
	case setChunkSize:
		if len(b) != 4 || binary.BigEndian.Uint32(b) == 0 {
			return errChunk
		}
		d.size = int(binary.BigEndian.Uint32(b))
	}
	return nil
}

func uint24(b []byte) int { return int(b[0])<<16 | int(b[1])<<8 | int(b[2]) }

// flvDecoder reads the tags in an HTTP response body.
type flvDecoder struct {
	chunked bool
	left    int // of the HTTP chunk
	size    int // of the next chunk, as parsed so far
	begun   bool
}

func (d *flvDecoder) strip(b []byte) int {
	if !d.chunked {
		return len(b)
	}
	length := 0
	for at := 0; at < len(b); {
		if d.left == 0 {
			d.line(b[at])
			at++
			continue
		}
		n := copy(b[length:], b[at:min(at+d.left, len(b))])
		length += n
		at += n
		d.left -= n
	}
	return length
}

// line consumes one byte between HTTP chunks: a line ending, or the next size in hexadecimal.
func (d *flvDecoder) line(c byte) {
	switch {
	case c >= '0' && c <= '9':
		d.size = d.size<<4 | int(c-'0')
	case c|0x20 >= 'a' && c|0x20 <= 'f':
		d.size = d.size<<4 | int(c|0x20-'a'+10)
	case c == '\n':
		d.left = d.size
		d.size = 0
	}
}

var errFLV = errors.New("invalid FLV header")

const (
	flvStart = "FLV\x01\x05\x00\x00\x00\x09\x00\x00\x00\x00" // sound and video; no tag before the first
	flvHead  = 11                                            // bytes of a tag before its payload
	flvTail  = 4                                             // bytes after it
)

func (d *flvDecoder) take(b []byte, to *session) (taken int, err error) {
	if !d.begun {
		if len(b) < len(flvStart) {
			return 0, nil
		}
		if string(b[:3]) != flvStart[:3] {
			return 0, errFLV
		}
		d.begun = true
		taken = len(flvStart)
	}
	for len(b)-taken >= flvHead {
		tag := b[taken:]
		whole := flvHead + uint24(tag[1:]) + flvTail
		if len(tag) < whole {
			break
		}
		switch payload := tag[flvHead : whole-flvTail]; tag[0] {
		case typeVideo:
			to.frame(payload)
		case typeAudio:
			to.sound(payload)
		}
		taken += whole
	}
	return taken, nil
}

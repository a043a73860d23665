package rtmpwire

import (
	"encoding/binary"
	"fmt"
)

// maxHeader is the longest header of a chunk, in bytes.
const maxHeader = 3 + 11 + 4

// chunkStream holds the fields that later headers may omit.
type chunkStream struct {
	message  Message // with the body received so far
	length   int
	received int     // bytes of the message received
	delta    uint32  // timestamp field of the last header
	extended bool    // that field was extended
	absolute bool    // that header had format 0
	started  bool    // a complete header has arrived
	buffer   *buffer // of a Decoder, in place of the body
}

// chunkParser parses the chunk headers of one direction.
type chunkParser struct {
	size       int
	streams    []chunkStream // few
	repetition repetition
	atEOF      bool // no more input follows
}

// find searches from the end, because the chunk streams of media start after those of commands.
func (c *chunkParser) find(csid uint32) *chunkStream {
	for i := len(c.streams) - 1; i >= 0; i-- {
		if cs := &c.streams[i]; cs.message.CSID == csid {
			return cs
		}
	}
	return nil
}

func (c *chunkParser) setSize(n uint32) error {
	if n == 0 || n > 0x7fffffff {
		return fmt.Errorf("%w: %d", ErrChunkSize, n)
	}
	c.size = int(n)
	return nil
}

// payload returns how many bytes of the message follow a header.
func (c *chunkParser) payload(cs *chunkStream) int { return min(c.size, cs.length-cs.received) }

// header parses the chunk header at the start of b and returns its length (RTMP 1.0 section 5.3.1).
// If n exceeds len(b), call it again with at least n bytes. cs is valid until the next call.
func (c *chunkParser) header(b []byte) (cs *chunkStream, n int, err error) {
	format, csid, n := basicHeader(b)
	if n > len(b) {
		return nil, n, nil
	}
	cs = c.find(csid)
	switch {
	case cs == nil && len(c.streams) >= maxChunkStreams:
		return nil, 0, ErrChunkStreams
	case (cs == nil || !cs.started) && format > 1: // librtmp starts some with format 1
		return nil, 0, ErrFirstChunk
	case cs == nil:
		c.streams = append(c.streams, chunkStream{message: Message{CSID: csid}})
		cs = &c.streams[len(c.streams)-1]
	case cs.received > 0 && format != 3:
		return nil, 0, ErrInterleaved
	}
	if format == 3 {
		return cs, c.repeatHeader(cs, b, n), nil
	}
	return cs, messageHeader(cs, format, b, n), nil
}

func basicHeader(b []byte) (format byte, csid uint32, n int) {
	format = b[0] >> 6
	csid = uint32(b[0] & 0x3f)
	if csid > 1 {
		return format, csid, 1
	}
	n = 2 + int(csid)
	if n > len(b) {
		return 0, 0, n
	}
	csid = 64 + uint32(b[1])
	if n > 2 {
		csid += uint32(b[2]) << 8
	}
	return format, csid, n
}

// messageHeader parses a header of format 0, 1 or 2 at b[n:] and returns its end.
func messageHeader(cs *chunkStream, format byte, b []byte, n int) (end int) {
	end = n + [...]int{11, 7, 3}[format]
	if end > len(b) {
		return end
	}
	h := b[n:end]
	stamp := uint24(h)
	long := stamp == extended
	if long {
		end += 4
		if end > len(b) {
			return end
		}
		stamp = binary.BigEndian.Uint32(b[end-4:])
	}
	if format < 2 {
		cs.length = int(uint24(h[3:]))
		cs.message.Type = h[6]
	}
	if format == 0 {
		cs.message.StreamID = binary.LittleEndian.Uint32(h[7:])
	}
	cs.started = true
	cs.absolute = format == 0
	cs.extended = long
	cs.delta = stamp
	if cs.absolute {
		cs.message.Timestamp = stamp
	} else {
		cs.message.Timestamp += stamp
	}
	return end
}

// repeatHeader parses format 3, which continues a message or starts one with the same fields.
func (c *chunkParser) repeatHeader(cs *chunkStream, b []byte, n int) (end int) {
	switch begins := cs.received == 0; {
	case !begins && cs.extended:
		return c.skipExtended(cs, b, n)
	case begins && cs.extended:
		if n+4 <= len(b) {
			cs.repeatExtended(binary.BigEndian.Uint32(b[n:]))
		}
		return n + 4
	case begins:
		cs.message.Timestamp += cs.delta // after format 0 too (RTMP 1.0 section 5.3.1.2.4)
	}
	return n
}

// repeatExtended applies the extended timestamp of a message that starts with format 3. After
// format 0 it is absolute, since a sum would be hours ahead; otherwise it is a delta. gortmplib
// writes zero for "unchanged".
func (cs *chunkStream) repeatExtended(field uint32) {
	if field != 0 {
		cs.delta = field
	}
	if cs.absolute {
		cs.message.Timestamp = cs.delta
	} else {
		cs.message.Timestamp += cs.delta
	}
}

// repetition is whether a sender repeats the extended timestamp in continuation chunks.
type repetition uint8

const (
	unknown repetition = iota
	repeats            // as specified
	omits
)

// skipExtended skips the extended timestamp of a continuation chunk. Most senders repeat it,
// gortmplib writes zero, and some omit it. The first such chunk decides.
func (c *chunkParser) skipExtended(cs *chunkStream, b []byte, n int) (end int) {
	if c.repetition == omits {
		return n
	}
	if n+4 > len(b) {
		if c.atEOF && cs.length-cs.received < 4 {
			return n // the final bytes from a sender that omits it
		}
		return n + 4
	}
	if c.repetition == unknown {
		switch field := binary.BigEndian.Uint32(b[n:]); field {
		case cs.delta:
			c.repetition = repeats
		case 0:
		default:
			c.repetition = omits
			return n
		}
	}
	return n + 4
}

func uint24(b []byte) uint32 { return uint32(b[0])<<16 | uint32(b[1])<<8 | uint32(b[2]) }

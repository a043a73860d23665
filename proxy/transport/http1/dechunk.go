package http1

import (
	"errors"
	"io"
)

var errChunk = errors.New("malformed chunk")

// Dechunker decodes a chunked body (RFC 9112 section 7.1) from the reads of an event loop. It keeps
// no bytes. The zero value is ready.
type Dechunker struct {
	left  int64 // bytes of the chunk
	state chunkState
}

type chunkState uint8

const (
	beforeSize chunkState = iota
	inSize
	afterSize // extensions, up to the end of the line
	inData
	afterData
)

// AtBoundary reports whether the next byte starts a chunk.
func (d *Dechunker) AtBoundary() bool { return d.state == beforeSize }

// Next reads b up to the end of a chunk, and returns the data in that part. The last chunk gives
// io.EOF.
func (d *Dechunker) Next(b []byte) (data, rest []byte, err error) {
	const packetEnd = 4 + 0xbc // SRS sends each packet of MPEG-TS as a chunk, so this case must be fast
	if d.AtBoundary() && len(b) >= packetEnd+2 && string(b[:4]) == "bc\r\n" && string(b[packetEnd:packetEnd+2]) == "\r\n" {
		return b[4:packetEnd], b[packetEnd+2:], nil
	}
	for len(b) > 0 && err == nil {
		if d.state == inData {
			n := min(d.left, int64(len(b)))
			data = b[:n]
			b = b[n:]
			d.left -= n
			if d.left == 0 {
				d.state = afterData
			}
			continue
		}
		err = d.step(b[0])
		b = b[1:]
		if d.AtBoundary() {
			break
		}
	}
	return data, b, err
}

// strip is Next for all chunks in b. It moves their data to the start of b.
func (d *Dechunker) strip(b []byte) (all []byte, err error) {
	all = b[:0]
	for len(b) > 0 && err == nil {
		var data []byte
		data, b, err = d.Next(b)
		all = append(all, data...)
	}
	return all, err
}

// step reads one byte of the framing.
func (d *Dechunker) step(c byte) error {
	const maxSize = 1 << 56 // a further digit still fits
	digit, isDigit := hexDigit(c)
	switch {
	case d.state == afterData && c == '\r':
	case d.state == afterData && c == '\n':
		d.state = beforeSize
	case d.state == afterData, d.state == beforeSize && !isDigit, d.left > maxSize:
		return errChunk
	case isDigit && d.state != afterSize:
		d.state = inSize
		d.left = d.left<<4 | int64(digit)
	case c != '\n':
		d.state = afterSize
	case d.left == 0:
		return io.EOF
	default:
		d.state = inData
	}
	return nil
}

func hexDigit(c byte) (digit byte, ok bool) {
	if c-'0' < 10 {
		return c - '0', true
	}
	letter := (c | 0x20) - 'a'
	return letter + 10, letter < 6
}

package rtspwire

import (
	"errors"
	"io"
	"net/textproto"
	"strings"
)

const (
	maxLine       = 16 << 10  // bytes; the rest of a line is skipped
	maxHeaders    = 64        // further names and values are skipped
	maxHeaderSize = 64 << 10  // bytes; the same
	maxBody       = 256 << 10 // bytes
	readSize      = 4 << 10   // bytes
)

// ErrTooLong is for a body of more than 256 KiB.
var ErrTooLong = errors.New("RTSP message is too long")

// Reader splits the bytes of a connection into messages. Like ffmpeg, it takes any line end, takes frames between the
// lines of a header, and skips what it does not understand. A frame costs no allocation. The zero value is ready.
type Reader struct {
	input  []byte // not decoded yet
	kept   []byte // holds the input between two reads
	buffer []byte // of Read

	line       []byte
	started    Message // its header is nil between messages
	fields     int     // of that header
	size       int     // of that header, in bytes
	awaitsBody bool
}

// Read blocks until the next message is complete.
func (r *Reader) Read(from io.Reader) (m Message, err error) {
	if r.buffer == nil {
		r.buffer = make([]byte, readSize)
	}

	for {
		isComplete, err := r.Next(&m)
		if isComplete || err != nil {
			return m, err
		}

		n, err := from.Read(r.buffer)
		if n == 0 && err != nil {
			return m, err
		}

		r.Feed(r.buffer[:n])
	}
}

// Feed adds bytes for Next. They must stay valid until that reports false.
func (r *Reader) Feed(b []byte) {
	if len(r.input) == 0 {
		r.input = b
		return
	}

	r.keep(b)
}

// keep copies the input and more bytes to the reader's own memory.
func (r *Reader) keep(more []byte) {
	r.kept = append(append(r.kept[:0], r.input...), more...)
	r.input = r.kept
}

// Next decodes a message into m, or reports false if that needs more bytes. Its only error is [ErrTooLong].
func (r *Reader) Next(m *Message) (isComplete bool, err error) {
	for len(r.input) > 0 && !r.awaitsBody && !r.mayStartFrame() {
		r.takeByte()
	}

	if r.awaitsBody {
		return r.takeBody(m)
	}

	end := frameEnd(r.input)
	if end == 0 {
		r.keep(nil)
		return false, nil
	}

	*m = Message{Channel: int(r.input[1]), Body: r.input[frameHeaderSize:end]}
	r.input = r.input[end:]
	r.line = r.line[:0]

	return true, nil
}

// mayStartFrame takes a $ at the start of a line. Among stray bytes, it also wants a small channel and version 2 of RTP.
func (r *Reader) mayStartFrame() bool {
	b := r.input

	switch {
	case b[0] != '$':
		return false
	case len(r.line) == 0:
		return true
	case r.started.Header != nil:
		return false
	case frameEnd(b) == frameHeaderSize: // it would be empty
		return false
	default:
		return len(b) <= frameHeaderSize || (b[1] < 16 && b[frameHeaderSize]>>6 == 2)
	}
}

func (r *Reader) takeByte() {
	b := r.input[0]
	r.input = r.input[1:]

	if b == '\n' {
		r.takeLine(strings.TrimSpace(string(r.line)))
		r.line = r.line[:0]
	} else if len(r.line) < maxLine {
		r.line = append(r.line, b)
	}
}

func (r *Reader) takeLine(line string) {
	switch {
	case r.started.Header == nil:
		r.started = startOf(line)
		r.fields = 0
		r.size = 0
	case line == "":
		r.awaitsBody = true
	case r.fields < maxHeaders && r.size < maxHeaderSize:
		name, value, _ := strings.Cut(line, ":")
		r.started.Header.Add(strings.TrimSpace(name), strings.TrimSpace(value))
		r.fields++
		r.size += len(line)
	}
}

func (r *Reader) takeBody(m *Message) (isComplete bool, err error) {
	size := Number(r.started.Header.Get("Content-Length"))
	if strings.HasPrefix(r.started.Version, "HTTP/") { // a tunnel announces a body that never ends
		size = 0
	}

	if size > maxBody {
		return false, ErrTooLong
	}
	if size > len(r.input) {
		r.keep(nil)
		return false, nil
	}

	*m = r.started
	m.Body = r.input[:size]

	r.input = r.input[size:]
	r.started = Message{}
	r.awaitsBody = false

	return true, nil
}

// startOf returns the zero value for a line that starts no message.
func startOf(line string) Message {
	method, rest, _ := strings.Cut(line, " ")
	version := rest[strings.LastIndexByte(rest, ' ')+1:]
	if strings.HasPrefix(version, "RTSP/") || strings.HasPrefix(version, "HTTP/") {
		target := strings.TrimSpace(strings.TrimSuffix(rest, version))
		return Message{Method: method, Target: target, Version: version, Header: textproto.MIMEHeader{}}
	}

	_, rest, _ = strings.Cut(line, "RTSP/") // stray bytes may come before it
	_, status, _ := strings.Cut(rest, " ")
	if Number(status) < 100 || Number(status) > 999 {
		return Message{}
	}

	_, reason, _ := strings.Cut(status, " ")

	return Message{Status: Number(status), Reason: reason, Header: textproto.MIMEHeader{}}
}

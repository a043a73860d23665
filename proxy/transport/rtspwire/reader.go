package rtspwire

import (
	"errors"
	"io"
	"net/textproto"
	"strings"
)

// What exceeds one of the first three limits is skipped, unless the reader is strict.
const (
	maxLine       = 16 << 10  // bytes
	maxHeaders    = 64        // names with their values
	maxHeaderSize = 64 << 10  // bytes
	maxBody       = 256 << 10 // bytes
	readSize      = 4 << 10   // bytes
)

// ErrTooLong is for a body of more than 256 KiB. A strict reader also has it for a line of more than 16 KiB, and for a
// header of more than 64 lines or 64 KiB.
var ErrTooLong = errors.New("RTSP message is too long")

// ErrNotRTSP is from a strict reader, if the first lines up to an empty one start no message.
var ErrNotRTSP = errors.New("not a message of RTSP")

// Reader splits the bytes of a connection into messages. Like ffmpeg, it takes any line end, takes frames between the
// lines of a header, and skips what it does not understand. A frame costs no allocation. The zero value is ready.
type Reader struct {
	// IsStrict is for a server, whose client must not wait for an answer to what was skipped.
	IsStrict bool

	input  []byte // not decoded yet
	kept   []byte // holds the input between two reads
	buffer []byte // of Read

	line       []byte
	started    Message // its header is nil between messages
	fields     int     // of that header
	size       int     // of that header, in bytes
	awaitsBody bool

	hasMessage bool // one has started so far
	hasStray   bool // a line has started none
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

// Keep releases the bytes of Feed before Next has reported false. The body of the last message becomes invalid.
func (r *Reader) Keep() { r.keep(nil) }

// keep copies the input and more bytes to the reader's own memory.
func (r *Reader) keep(more []byte) {
	r.kept = append(append(r.kept[:0], r.input...), more...)
	r.input = r.kept
}

// Next decodes a message into m, or reports false if that needs more bytes. Its errors are [ErrTooLong] and
// [ErrNotRTSP]. They are final, and m then has the header so far, which may be nil.
func (r *Reader) Next(m *Message) (isComplete bool, err error) {
	for len(r.input) > 0 && !r.awaitsBody && !r.mayStartFrame() {
		err = r.takeByte()
		if err != nil && r.IsStrict {
			*m = r.started
			return false, err
		}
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

// takeByte returns why it has skipped something, if a strict reader must not.
func (r *Reader) takeByte() error {
	b := r.input[0]
	r.input = r.input[1:]

	if b == '\n' {
		line := strings.TrimSpace(string(r.line))
		r.line = r.line[:0]

		return r.takeLine(line)
	}

	if len(r.line) == maxLine {
		return ErrTooLong
	}

	r.line = append(r.line, b)

	return nil
}

func (r *Reader) takeLine(line string) error {
	switch {
	case r.started.Header == nil:
		return r.takeFirstLine(line)
	case line == "":
		r.awaitsBody = true
	case r.fields == maxHeaders || r.size+len(line) > maxHeaderSize:
		return ErrTooLong
	default:
		name, value, _ := strings.Cut(line, ":")
		r.started.Header.Add(strings.TrimSpace(name), strings.TrimSpace(value))
		r.fields++
		r.size += len(line)
	}

	return nil
}

func (r *Reader) takeFirstLine(line string) error {
	r.started = startOf(line)
	r.fields = 0
	r.size = 0

	switch {
	case r.started.Header != nil:
		r.hasMessage = true
	case line != "":
		r.hasStray = true
	case r.hasStray && !r.hasMessage:
		return ErrNotRTSP
	}

	return nil
}

func (r *Reader) takeBody(m *Message) (isComplete bool, err error) {
	size := Number(r.started.Header.Get("Content-Length"))
	if strings.HasPrefix(r.started.Version, "HTTP/") { // a tunnel announces a body that never ends
		size = 0
	}

	if size > maxBody {
		*m = r.started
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

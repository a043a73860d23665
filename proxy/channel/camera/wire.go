package camera

import (
	"bufio"
	"encoding/binary"
	"io"
	"net/textproto"
	"slices"
	"strconv"
	"strings"
)

const (
	maxLine    = 16 << 10  // bytes; the rest of a line is skipped
	maxHeaders = 64        // further names and values are skipped
	maxBody    = 256 << 10 // bytes
)

// message is an answer, a request of the camera, or an interleaved frame (RFC 2326, sections 7, 6 and 10.12).
type message struct {
	status  int    // of an answer
	method  string // of a request
	channel int    // of a frame

	header textproto.MIMEHeader // nil for a frame
	body   []byte               // valid until the next message
}

func (m message) isFrame() bool { return m.header == nil }

// wire reads the messages of a camera. Like ffmpeg, it takes any line end, takes frames between the lines of an
// answer, and skips what it does not understand.
type wire struct {
	in      *bufio.Reader
	buffer  []byte
	started message // its header is nil between messages
	fields  int     // of that header
}

func (w *wire) next() (message, error) {
	for {
		line, isFrame, err := w.readLine()

		switch {
		case err != nil:
			return message{}, err
		case isFrame:
			return w.readFrame()
		case w.started.header == nil:
			w.started = startOf(line)
			w.fields = 0
		case line == "":
			return w.finish()
		case w.fields < maxHeaders:
			name, value, _ := strings.Cut(line, ":")
			w.started.header.Add(strings.TrimSpace(name), strings.TrimSpace(value))
			w.fields++
		}
	}
}

// readLine stops early at the $ that starts a frame.
func (w *wire) readLine() (text string, isFrame bool, err error) {
	var line []byte
	for {
		b, err := w.in.ReadByte()

		switch {
		case err != nil:
			return "", false, err
		case b == '$' && (len(line) == 0 || w.findsRTP()):
			return "", true, nil
		case b == '\n':
			return strings.TrimSpace(string(line)), false, nil
		case len(line) < maxLine:
			line = append(line, b)
		}
	}
}

// findsRTP reports whether a $ among stray bytes is followed by a small channel, a length, and version 2 of RTP.
func (w *wire) findsRTP() bool {
	if w.started.header != nil {
		return false
	}

	head, err := w.in.Peek(4)
	return err == nil && head[0] < 16 && head[3]>>6 == 2
}

// startOf returns the zero value for a line that starts no message.
func startOf(line string) message {
	before, after, found := strings.Cut(line, "RTSP/")
	method, _, isRequest := strings.Cut(before, " ")
	_, status, _ := strings.Cut(after, " ")

	switch {
	case found && number(status) >= 100 && number(status) < 1000: // stray bytes may come before it
		return message{status: number(status), header: textproto.MIMEHeader{}}
	case found && isRequest && status == "":
		return message{method: method, header: textproto.MIMEHeader{}}
	default:
		return message{}
	}
}

func (w *wire) readFrame() (message, error) {
	head, err := w.read(3)
	if err != nil {
		return message{}, err
	}

	frame := message{channel: int(head[0])}
	frame.body, err = w.read(int(binary.BigEndian.Uint16(head[1:])))
	return frame, err
}

func (w *wire) finish() (m message, err error) {
	m = w.started
	w.started = message{}

	size := number(m.header.Get("Content-Length"))
	if size > maxBody {
		return message{}, errLongAnswer
	}

	m.body, err = w.read(size)
	return m, err
}

func (w *wire) read(size int) ([]byte, error) {
	w.buffer = slices.Grow(w.buffer[:0], size)[:size]
	_, err := io.ReadFull(w.in, w.buffer)

	return w.buffer, err
}

// number reads the digits at the start of a text. It returns 0 without any, and at most the largest int32.
func number(text string) int {
	text = strings.TrimSpace(text)
	rest := strings.TrimLeft(text, "0123456789")
	n, _ := strconv.ParseInt(text[:len(text)-len(rest)], 10, 32) // the value says enough

	return int(n)
}

// parameters reads a list such as "a=1; B=2". Its keys are in lower case.
func parameters(list string) map[string]string {
	values := make(map[string]string)
	for pair := range strings.SplitSeq(list, ";") {
		key, value, _ := strings.Cut(pair, "=")
		values[strings.ToLower(strings.TrimSpace(key))] = strings.TrimSpace(value)
	}

	return values
}

// packet is an RTP packet (RFC 3550, section 5.1). TCP keeps the order, so its sequence number is of no use.
type packet struct {
	payloadType int
	isMarked    bool
	stamp       uint32
	payload     []byte
}

// parsePacket skips extensions and padding without checking them, because cameras put their own data there.
func parsePacket(b []byte) (p packet, ok bool) {
	const fixedSize, hasPadding, hasExtension = 12, 0x20, 0x10

	if len(b) < fixedSize || b[0]>>6 != 2 {
		return p, false
	}

	start := fixedSize + 4*int(b[0]&0x0f)
	if b[0]&hasExtension != 0 && start+4 <= len(b) {
		start += 4 + 4*int(binary.BigEndian.Uint16(b[start+2:]))
	}

	end := len(b)
	if padding := int(b[end-1]); b[0]&hasPadding != 0 && padding <= end-start {
		end -= padding
	}
	if start >= end {
		return p, false
	}

	return packet{payloadType: int(b[1] & 0x7f), isMarked: b[1]>>7 == 1, stamp: binary.BigEndian.Uint32(b[4:]), payload: b[start:end]}, true
}

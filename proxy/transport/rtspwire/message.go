// Package rtspwire reads and writes the messages of RTSP 1.0 (RFC 2326), for the port and for the client of cameras.
package rtspwire

import (
	"encoding/binary"
	"net/textproto"
	"strconv"
	"strings"
	"unicode"
)

const frameHeaderSize = 4 // bytes: $, the channel and the length

// Message is an answer, a request, or an interleaved frame (RFC 2326, sections 7, 6 and 10.12).
type Message struct {
	Status int    // of an answer
	Reason string // of an answer

	Method  string // of a request
	Target  string // of a request; it may hold secrets
	Version string // of a request, such as RTSP/1.0 or HTTP/1.1

	Channel int // of a frame

	Header textproto.MIMEHeader // nil for a frame
	Body   []byte               // valid until the next message
}

// IsFrame reports whether the body is a packet of RTP or RTCP.
func (m *Message) IsFrame() bool { return m.Header == nil }

// AppendText appends a request or an answer, with its first line and its header in lines. It removes control
// characters, so that no value can start a line of its own. sdp may be empty.
func AppendText(b []byte, lines []string, sdp string) []byte {
	for _, line := range lines {
		b = append(b, strings.Join(strings.FieldsFunc(line, isControl), "")...)
		b = append(b, "\r\n"...)
	}

	if sdp != "" {
		b = append(b, "Content-Type: application/sdp\r\nContent-Length: "+strconv.Itoa(len(sdp))+"\r\n"...)
	}

	return append(b, "\r\n"+sdp...)
}

func isControl(r rune) bool { return r <= unicode.MaxASCII && unicode.IsControl(r) }

// AppendFrame appends a packet of at most 65,535 bytes, on a channel below 256.
func AppendFrame(b []byte, channel int, packet []byte) []byte {
	b = append(b, '$', byte(channel), byte(len(packet)>>8), byte(len(packet)))
	return append(b, packet...)
}

// Frames holds whole interleaved frames.
type Frames []byte

// All yields the channel and the packet of each frame.
func (f Frames) All(yield func(channel int, packet []byte) bool) {
	for end := frameEnd(f); end > 0 && yield(int(f[1]), f[frameHeaderSize:end]); end = frameEnd(f) {
		f = f[end:]
	}
}

// frameEnd returns the size of the first frame with its header, or 0 if that is incomplete.
func frameEnd(b []byte) int {
	if len(b) < frameHeaderSize {
		return 0
	}

	end := frameHeaderSize + int(binary.BigEndian.Uint16(b[2:]))
	if end > len(b) {
		return 0
	}

	return end
}

// Number reads the digits at the start of a text. It returns 0 without any, and at most the largest int32.
func Number(text string) int {
	text = strings.TrimSpace(text)
	rest := strings.TrimLeft(text, "0123456789")
	n, _ := strconv.ParseInt(text[:len(text)-len(rest)], 10, 32) // the value says enough

	return int(n)
}

// Parameters reads a list such as "a=1; B=2". Its keys are in lower case.
func Parameters(list string) map[string]string {
	values := make(map[string]string)
	for pair := range strings.SplitSeq(list, ";") {
		key, value, _ := strings.Cut(pair, "=")
		values[strings.ToLower(strings.TrimSpace(key))] = strings.TrimSpace(value)
	}

	return values
}

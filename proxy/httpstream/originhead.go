package httpstream

import (
	"bytes"
	"net"
	"net/http"
	"strconv"
	"time"

	"srsx/proxy/identify"
)

// plainHead is the header of an answer, as a client gets it of a playlist.
const plainHead = "HTTP/1.1 200 OK\r\nAccess-Control-Allow-Origin: *\r\n" +
	"Access-Control-Expose-Headers: Content-Length, Content-Range, Accept-Ranges, Date, Age, X-Cache\r\n"

// What becomes of a body, which its header has to fit.
type change int

const (
	asItIs        change = iota
	describedAnew        // a playlist gets hints: see describeRewritten
)

// appendPlainHead reads the header of an origin's answer and appends that for the client, as
// passHeader makes it, up to the length. size is that of the header in bytes, length that of
// the body. size is 0 if the header is not whole, or says anything that concerns more than what
// the client gets, or has what nobody is to know. It is strict, for net/http reads what it does
// not take.
func appendPlainHead(to, b, secret []byte, body change) (_ []byte, size, length int) {
	end := bytes.Index(b, []byte(headerEnd))
	if end < 0 || bytes.Contains(b[:end], secret) {
		return nil, 0, 0
	}
	line, rest, _ := bytes.Cut(b[:end], []byte("\r\n"))
	if !bytes.HasPrefix(line, []byte("HTTP/1.1 200 ")) || !isText(line) {
		return nil, 0, 0
	}
	h := headerLines{to: append(to, plainHead...), body: body, length: -1}
	for len(rest) > 0 {
		line, rest, _ = bytes.Cut(rest, []byte("\r\n"))
		if !h.add(line) {
			return nil, 0, 0
		}
	}
	if h.length < 0 || !h.typed {
		return nil, 0, 0
	}
	if !h.cached && body == describedAnew {
		h.to = append(h.to, "Cache-Control: private, no-cache\r\n"...)
	}
	if !h.dated {
		h.to = append(time.Now().UTC().AppendFormat(append(h.to, "Date: "...), http.TimeFormat), "\r\n"...)
	}
	return append(h.to, "Content-Length: "...), end + len(headerEnd), h.length
}

// secretOf is what [proxy.TellsAddress] looks for in a text.
func secretOf(origin string) []byte {
	if host, _, err := net.SplitHostPort(origin); err == nil && identify.RevealsAddress(host, origin) {
		return []byte(host)
	}
	return []byte(origin)
}

// headerLines are those that a client gets, and what they say.
type headerLines struct {
	to                          []byte
	body                        change
	length                      int // -1: unknown
	typed, cached, dated, known bool
}

const longestName = 32 // bytes

// lowerName returns the name that a header line starts with, in lower case; nil: it is odd.
func lowerName(line []byte, room *[longestName]byte) []byte {
	length := bytes.IndexByte(line, ':')
	if length <= 0 || length > len(room) {
		return nil
	}
	for i, c := range line[:length] {
		switch {
		case 'A' <= c && c <= 'Z':
			c += 'a' - 'A'
		case 'a' <= c && c <= 'z', c == '-', '0' <= c && c <= '9':
		default:
			return nil
		}
		room[i] = c
	}
	return room[:length]
}

// add reads one line, and reports whether that will do.
func (h *headerLines) add(line []byte) bool {
	var room [longestName]byte
	name := lowerName(line, &room)
	if name == nil || !isText(line) {
		return false
	}
	value := bytes.Trim(line[len(name)+1:], " \t")
	once := func(seen *bool) bool {
		was := *seen
		*seen = true
		return !was && len(value) > 0
	}
	switch string(name) {
	case "content-length":
		n, err := strconv.ParseUint(string(value), 10, 31)
		if err != nil || h.length >= 0 {
			return false
		}
		h.length = int(n)
		return true
	case "connection":
		return bytes.EqualFold(value, []byte("keep-alive"))
	case "keep-alive", "server", "via", "x-powered-by", "alt-svc":
		return true
	case "content-md5", "digest", "accept-ranges":
		if h.body == describedAnew {
			return true
		}
	case "content-encoding", "transfer-encoding", "trailer", "upgrade", "te", "proxy-connection", "proxy-authenticate",
		"proxy-authorization", "location", "content-location":
		return false
	case "content-type":
		if !once(&h.typed) {
			return false
		}
	case "date":
		if !once(&h.dated) {
			return false
		}
	case "cache-control", "expires":
		if len(value) == 0 {
			return false
		}
		h.cached = true
	case "etag":
		if !once(&h.known) {
			return false
		}
		if h.body == describedAnew && !bytes.HasPrefix(value, []byte("W/")) {
			h.to = append(append(append(h.to, "Etag: W/"...), value...), "\r\n"...)
			return true
		}
	default:
		if bytes.HasPrefix(name, []byte("access-control-")) {
			return true
		}
	}
	h.to = append(append(append(append(h.to, line[:len(name)]...), ": "...), value...), "\r\n"...)
	return true
}

// isText reports whether a line has no character that controls anything.
func isText(line []byte) bool {
	for _, c := range line {
		if c < ' ' && c != '\t' || c == 0x7f {
			return false
		}
	}
	return true
}

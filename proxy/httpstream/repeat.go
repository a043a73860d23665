package httpstream

import (
	"bytes"
	"io"
	"net/http"
	"strconv"
	"sync"
	"time"

	"srsx/lb"
	"srsx/proxy/identify"
)

// repeats are requests that were answered from the cache. Of a thousand viewers all but the
// first say the same, word for word: that is answered where it is read, before net/http
// makes a request of it, which costs more than all the rest.
type repeats struct {
	mu    sync.RWMutex
	known map[string]repeat // guarded by mu; by target and host
}

// repeat is what a request was for.
type repeat struct {
	stream lb.Stream
	name   string // in the cache
}

// note remembers what a request was for, if it said nothing besides.
func (k *repeats) note(r *http.Request, what repeat) {
	const most = 1 << 14 // beyond them all are forgotten: those that still come are soon back
	key := r.RequestURI + sealMark + r.Host
	if len(key) > longestRepeat {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.known == nil || len(k.known) >= most {
		k.known = make(map[string]repeat)
	}
	k.known[key] = what
}

const longestRepeat = 1 << 10 // bytes of target and host

func (k *repeats) find(target, host []byte) (what repeat, ok bool) {
	var room [longestRepeat]byte
	key := append(append(append(room[:0], target...), sealMark...), host...)
	k.mu.RLock()
	defer k.mu.RUnlock()
	what, ok = k.known[string(key)]
	return what, ok
}

// answerRepeat answers the request that some bytes start with, if it is whole, was answered
// before and is still in the cache. It returns how many bytes that request had; 0: somebody
// else has to answer it.
func (s *Server) answerRepeat(c *clientConn, b []byte) (size int, err error) {
	if s.cache == nil {
		return s.replay(c, b)
	}
	target, host, size := plainRequest(b)
	if size == 0 {
		return 0, nil
	}
	known, ok := s.repeats.find(target, host)
	if !ok {
		return 0, nil
	}
	item, ok := s.cache.Fresh(known.name)
	if !ok {
		return 0, nil
	}
	defer item.Release()
	what, err := item.Wait(c.serving) // it is there
	if err != nil || what.status != http.StatusOK || what.edit != nil || s.isOutdated(what) {
		return 0, nil
	}
	v := s.viewers.visit(viewerKey{stream: known.stream, client: identify.AddrPortOf(c.RemoteAddr()).Addr()})
	if v == nil {
		return 0, nil
	}
	defer s.viewers.leave(v)
	s.config.Metrics.hits.Inc()
	length := item.Size()
	if what.delta > 0 {
		length = what.delta
	}
	buffer := s.pools.buffer()
	defer s.pools.putBuffer(buffer)
	head := what.appendHead((*buffer)[:0], length)
	body := item.Read(c.serving)
	if int64(len(head))+length <= copySize {
		if piece, failed := body.Next(length); failed == nil && piece.File == nil && piece.Size == length {
			head, length = append(head, piece.Bytes...), 0 // one write, and one packet for the client
		}
	}
	if err = c.send(head); err == nil && length > 0 {
		_, err = io.Copy(c, &io.LimitedReader{R: body, N: length})
	}
	v.session.Count(0, int64(len(head))+body.Taken())
	if err != nil && writeFailed(err) != nil {
		s.viewers.drop(v, writeFailed(err))
	}
	return size, err
}

// headOf writes the headers that every answer has.
func headOf(h http.Header) []byte {
	h = h.Clone()
	allowEverywhere(h)
	var b bytes.Buffer
	_ = h.Write(&b) // to memory
	return b.Bytes()
}

// appendHead makes the whole head of an answer.
func (a *answered) appendHead(b []byte, length int64) []byte {
	b = append(b, "HTTP/1.1 200 OK\r\n"...)
	b = append(b, a.head...)
	b = append(b, "X-Cache: HIT\r\nAge: "...)
	b = strconv.AppendInt(b, int64(a.age()), 10)
	b = append(b, "\r\nContent-Length: "...)
	b = strconv.AppendInt(b, length, 10)
	b = append(b, "\r\nDate: "...)
	b = time.Now().UTC().AppendFormat(b, http.TimeFormat)
	return append(b, "\r\n\r\n"...)
}

// plainRequest reads the header of a GET that its target and host say all of. size is that of
// the header in bytes, 0 if it is anything else, or not whole. It is strict: what it does not
// take is read by net/http.
func plainRequest(b []byte) (target, host []byte, size int) {
	end := bytes.Index(b, []byte("\r\n\r\n"))
	if end < 0 {
		return nil, nil, 0
	}
	line, rest, _ := bytes.Cut(b[:end], []byte("\r\n"))
	line, isGet := bytes.CutPrefix(line, []byte("GET /"))
	target, isHTTP := bytes.CutSuffix(line, []byte(" HTTP/1.1"))
	if !isGet || !isHTTP || bytes.ContainsAny(target, " \r\n") {
		return nil, nil, 0
	}
	for len(rest) > 0 {
		line, rest, _ = bytes.Cut(rest, []byte("\r\n"))
		name, value, ok := bytes.Cut(line, []byte(":"))
		if !ok || bytes.ContainsAny(line, "\r\n") {
			return nil, nil, 0
		}
		value = bytes.Trim(value, " \t")
		switch {
		case host == nil && bytes.EqualFold(name, []byte("Host")):
			host = value
		case bytes.EqualFold(name, []byte("Connection")) && bytes.EqualFold(value, []byte("keep-alive")):
		case !saysNothing(name):
			return nil, nil, 0
		}
	}
	if len(host) == 0 {
		return nil, nil, 0
	}
	return b[len("GET ") : len("GET /")+len(target)], host, end + len("\r\n\r\n")
}

// saysNothing reports whether a header changes nothing about an answer from the cache.
func saysNothing(name []byte) bool {
	const longest = 24
	if len(name) > longest {
		return false
	}
	var lower [longest]byte
	for i, c := range name {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		lower[i] = c
	}
	switch plain := lower[:len(name)]; string(plain) {
	case "accept", "accept-encoding", "accept-language", "cache-control", "cookie", "dnt", "origin", "pragma", "priority",
		"referer", "user-agent", "x-playback-session-id":
		return true
	default:
		return bytes.HasPrefix(plain, []byte("sec-"))
	}
}

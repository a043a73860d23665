package httpstream

import (
	"bytes"
	"net/http"
	"path"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/httpstream/continuity"
)

// replay is a request that a connection made, for a playlist or for a segment. Players make
// the one again, word for word, for as long as they play, and the other with the next name in
// it. What the origin was asked is then written once more, by whoever reads the client's
// connection, and the answer passed on: net/http, which costs more than all the rest, has no
// part in it.
//
// It decides all the same: on the first request, once a minute, and on whatever is not as it
// was the last time.
type replay struct {
	said  []byte // by the client, the whole header
	asked []byte // of the origin for it, likewise
	name  int    // where both have the name of a segment; 0: of a playlist the name says which
	dir   string // of that
	addr  string // of the origin

	secret []byte // of addr, what no client is to know
	viewer viewerKey
	origin lb.Incarnation
	key    HintKey
	until  time.Time

	// Of a playlist.
	edit    rewrite
	tracked continuity.Request
	server  lb.OriginID
	print   proxy.Fingerprint // of the origin
}

const (
	replayLife = time.Minute // a file may take the place of a stream
	// replayPatience is how long an origin may take until net/http has the request, which
	// sees whether the client leaves.
	replayPatience = 500 * time.Millisecond
	longestSaid    = 2 << 10 // bytes of a request that may be made again
)

const headerEnd = "\r\n\r\n"

// hear keeps what a client says, from the start of its request.
func (c *clientConn) hear(b []byte) {
	if !c.inside && c.empty {
		c.said = c.said[:0]
	}
	if len(c.said)+len(b) <= longestSaid {
		c.said = append(c.said, b...)
	}
}

// replayOf returns how the request that an answer is for can be made again; nil: not so.
func (s *Server) replayOf(a answer) (*replay, *clientConn) {
	client, ok := a.Request.Context().Value(connKey{}).(*clientConn)
	if !ok || bytes.Index(client.said, []byte(headerEnd)) != len(client.said)-len(headerEnd) || !bytes.HasPrefix(client.said, []byte("GET ")) {
		return nil, nil // it did not come in one piece, or another one with it
	}
	var asked bytes.Buffer
	if a.Request.Write(&asked) != nil {
		return nil, nil
	}
	said := client.said
	client.said = nil
	return &replay{
		said: said, asked: asked.Bytes(), addr: a.Request.URL.Host, secret: secretOf(a.Request.URL.Host),
		viewer: a.viewer.key, origin: a.origin.Incarnation, key: s.config.HintKey(), until: time.Now().Add(replayLife),
	}, client
}

// rememberPlaylist has the request that a playlist answers replayed when it is made again.
func (s *Server) rememberPlaylist(a answer, edit *rewrite, tracked continuity.Request) {
	p, client := s.replayOf(a)
	if p == nil {
		return
	}
	p.edit, p.tracked, p.server, p.print = *edit, tracked, a.origin.ID, fingerprintOf(a.origin)
	client.playlist = p
}

// rememberSegment has requests replayed that are like that for a segment but for its number.
// Another name may be that of another stream.
func (s *Server) rememberSegment(a answer) {
	if a.StatusCode != http.StatusOK || a.ContentLength < 0 || a.Request.Method != http.MethodGet {
		return
	}
	p, client := s.replayOf(a)
	if p == nil {
		return
	}
	target, _, _ := bytes.Cut(p.said[len("GET "):], []byte(" "))
	target, _, _ = bytes.Cut(target, []byte("?"))
	p.name = len("GET ") + bytes.LastIndexByte(target, '/') + 1
	p.dir, _ = path.Split(a.Request.URL.Path)
	if end := p.name + len(nameAt(p.said[p.name:])); end == len("GET ")+len(target) && bytes.HasPrefix(p.asked, p.said[:end]) {
		client.segment = p
	}
}

// nameAt returns the plain name that a text starts with.
func nameAt(text []byte) []byte {
	end := 0
	for end < len(text) && isNameByte(text[end]) {
		end++
	}
	return text[:end]
}

// question returns what the origin is to be asked for the request that some bytes start with,
// and how many of them that has; 0: it is another.
func (p *replay) question(b []byte) (asked []byte, size int) {
	if p.name == 0 {
		if !bytes.HasPrefix(b, p.said) {
			return nil, 0
		}
		return p.asked, len(p.said)
	}
	rest, ok := bytes.CutPrefix(b, p.said[:p.name])
	name, last := nameAt(rest), nameAt(p.said[p.name:])
	after := p.said[p.name+len(last):]
	if !ok || seriesOf(string(name)) != seriesOf(string(last)) || !bytes.HasPrefix(rest[len(name):], after) {
		return nil, 0
	}
	return bytes.Join([][]byte{p.asked[:p.name], name, p.asked[p.name+len(last):]}, nil), p.name + len(name) + len(after)
}

// awaited is an origin's answer to what it was asked for a request that is left to net/http.
type awaited struct {
	conn  *originConn
	addr  string
	asked []byte
}

// takeAwaited returns the connection on which the origin was asked already what a request
// asks; nil: there is none.
func takeAwaited(request *http.Request) *originConn {
	client, ok := request.Context().Value(connKey{}).(*clientConn)
	if !ok || client.awaited.conn == nil {
		return nil
	}
	a := client.awaited
	client.awaited = awaited{}
	var asks bytes.Buffer
	if request.Write(&asks) == nil && a.addr == request.URL.Host && bytes.Equal(asks.Bytes(), a.asked) {
		return a.conn
	}
	_ = a.conn.Close()
	return nil
}

// leave leaves to net/http what an origin answers to what it was asked, and has answered so
// far.
func (c *clientConn) leave(conn *originConn, addr string, asked, text []byte) {
	conn.unread(text)
	c.awaited = awaited{conn: conn, addr: addr, asked: asked}
}

// forget closes the connection of an answer that nobody wants.
func (a *awaited) forget() {
	if a.conn != nil {
		_ = a.conn.Close()
		*a = awaited{}
	}
}

package httpstream

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"time"

	"srsx/proxy/httpstream/continuity"
)

// piece is some lines of a playlist, and what puts the hints into them.
type piece struct {
	text io.Reader
	edit *rewrite
}

func (c *playlistCall) sendSections(sections []continuity.Section) error {
	pieces := make([]piece, len(sections))
	for i, section := range sections {
		pieces[i] = piece{bytes.NewReader(section.Text), c.rewriteOf(section)}
	}
	return c.send(pieces...)
}

// send writes a playlist with hints, line by line: they make a hostile one many times longer.
// The header goes with the first bytes: until then the playlist may turn out to be unusable.
func (c *playlistCall) send(pieces ...piece) (err error) {
	s := c.server
	out := &playlistWriter{to: c.w, header: c.header}
	buffered, lines := s.pools.writer(out), s.pools.lines(nil)
	defer s.pools.putWriter(buffered)
	defer s.pools.putLines(lines)
	for i := 0; i < len(pieces) && err == nil; i++ {
		lines.Reset(pieces[i].text)
		err = pieces[i].edit.copy(buffered, lines)
	}
	if err == nil {
		if out.sent == 0 { // it is all there
			c.header.Set("Content-Length", strconv.Itoa(buffered.Buffered()))
		}
		err = buffered.Flush()
	}
	if c.viewer != nil {
		c.viewer.session.Count(0, out.sent)
		s.viewers.lengthen(c.viewer, pieces[0].edit.target)
	}
	switch {
	case out.failed != nil:
		return writeFailed(out.failed)
	case errors.Is(err, errPlaylist):
		return err
	default:
		return cutShort(err)
	}
}

// rewriteOf returns what puts the hints into a section. It may outlive the call.
func (c *playlistCall) rewriteOf(section continuity.Section) *rewrite {
	key, origin, stream := c.server.config.HintKey(), section.Origin, c.stream
	edit := c.server.rewriteOf(section, c.r.URL.Path, append([]string{c.r.Host}, c.own...))
	edit.hint = func(dir string) string { return key.sign(origin, stream, dir, time.Now()) }
	edit.prove = func(hint, file string) string { return key.withProof(hint, stream, file) }
	return edit
}

// describeRewritten makes an origin's header fit a playlist with hints in it.
func describeRewritten(h http.Header) {
	for _, name := range []string{"Content-Length", "Content-Md5", "Digest", "Accept-Ranges"} {
		h.Del(name)
	}
	if tag := h.Get("Etag"); tag != "" && !strings.HasPrefix(tag, "W/") {
		h.Set("Etag", "W/"+tag) // the meaning is the same, the bytes are not
	}
	if h.Get("Cache-Control") == "" && h.Get("Expires") == "" {
		// It names the viewer: SRS puts an hls_ctx and the viewer's token into
		// it, which no cache may give to another.
		h.Set("Cache-Control", "private, no-cache")
	}
}

// playlistWriter writes to a client, the header with the first piece. It
// remembers why it failed: what it wraps reports other errors as well.
type playlistWriter struct {
	to     *reply
	header http.Header
	sent   int64 // bytes
	failed error
}

func (p *playlistWriter) Write(b []byte) (int, error) {
	if p.sent == 0 {
		maps.Copy(p.to.Header(), p.header)
	}
	n, err := p.to.Write(b)
	p.sent += int64(n)
	p.failed = err
	return n, err
}

package hls

import (
	"bufio"
	"errors"
	"io"
	"net/url"
	"slices"
	"strings"
	"time"

	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/transport/http1"
)

// rewriter adds a hint to each URI of a playlist that leads to the origin. It works on lines and
// quoted attributes, so all other bytes pass unchanged, also unknown tags (RFC 8216 section 4.1).
type rewriter struct {
	base  *url.URL // the playlist's path
	hosts []string // absolute URIs with these hosts lead to the origin
	run   int      // see paramRun

	// A proxy sets sign, whose hint follows the origin's query. An edge sets seal, whose hint
	// replaces that query and is followed by viewerQuery.
	sign        func(file string) string
	seal        func(originURI) string
	shorten     func(originURI) string // in place of either, in a long playlist
	viewerQuery string
	viewerTag   string // see appendTagged; may be empty
	rules       Rules  // of a proxy; may be nil

	isGuarded  bool   // no two files may share a hint
	onUnlinked func() // called for a segment that gets no hint; may be nil

	// The viewer's variables decide the file. An edge's own fill the query that it seals.
	viewer, upstream variables

	long      bool // see longPlaylist
	sequence  int  // of the next segment
	lastShort struct {
		series            series
		query, mark, hint string
	}

	marker marker // at an edge
	mark   string // for the URIs of this line

	context    string        // the last hls_ctx parameter that was removed
	lastSeries series        // of the last plain file name
	lastParams string        // added to that name
	target     time.Duration // EXT-X-TARGETDURATION, once it has been read
	longest    time.Duration // of the values of EXTINF so far
	next       int           // the media sequence number after the segments so far
}

// newRewriter returns a rewriter without sign and seal. The playlist was fetched from hosts.
func (s *Server) newRewriter(section continuity.Section, playlist string, hosts []string) *rewriter {
	origin, _ := s.findOrigin(section.Origin)
	return &rewriter{
		base: &url.URL{Path: playlist}, hosts: slices.Concat(hosts, origin.Endpoints.HTTP),
		run: section.Run, long: isLong(section.Text),
	}
}

// after makes r continue the playlist of the previous section, whose rewriter may be nil.
func (r *rewriter) after(previous *rewriter) *rewriter {
	if previous != nil {
		r.viewer = previous.viewer
		r.upstream = previous.upstream
		r.marker = previous.marker
		r.context = previous.context
		r.target = previous.target
		r.longest = previous.longest
		r.next = previous.next
	}
	return r
}

// write sends rewritten lines one by one: hints make a hostile playlist many times longer.
func (r *rewriter) write(w *http1.Writer, text []byte) error {
	for line := range m3u8.Lines(string(text)) {
		if len(line.Raw) > maxLine {
			return errPlaylistTooLong
		}
		var rewritten []byte
		if r.viewerTag == "" {
			rewritten = r.appendLine(w.AvailableBuffer(), line)
		} else {
			rewritten = appendTagged(w.AvailableBuffer(), r.appendLine(nil, line), r.viewerTag)
		}
		_, err := w.Write(rewritten)
		if err != nil {
			return err
		}
	}
	return nil
}

// stream is write for a playlist that is not in memory.
func (r *rewriter) stream(w *http1.Writer, in *bufio.Reader) error {
	for size := 0; ; {
		line, err := in.ReadSlice('\n')
		size += len(line)
		switch {
		case size > maxPlaylist, errors.Is(err, bufio.ErrBufferFull):
			return errPlaylistTooLong
		case errors.Is(err, io.EOF):
			return r.write(w, line)
		case err != nil:
			return http1.OriginFailure(err)
		}
		err = r.write(w, line)
		if err != nil {
			return err
		}
	}
}

// appendAll appends rewritten lines, up to a limit.
func (r *rewriter) appendAll(to []byte, text string) ([]byte, error) {
	for line := range m3u8.Lines(text) {
		if len(line.Raw) > maxLine || len(to) > 4*maxPlaylist {
			return nil, errPlaylistTooLong
		}
		to = r.appendLine(to, line)
	}
	return to, nil
}

// appendLine appends one line and keeps the white space around it.
func (r *rewriter) appendLine(to []byte, line m3u8.Line) []byte {
	to = append(to, line.Raw[:line.Start]...)
	if r.seal != nil {
		r.mark = r.marker.next(line)
	}
	switch {
	case line.IsURI():
		to = r.appendURI(to, line.Text)
		r.next++
		r.sequence++
		if r.sequence == longPlaylist {
			r.lastSeries = series{}
		}
	case line.Tag == defineTag:
		to = append(to, r.define(line)...)
	case line.Tag == "#EXTINF":
		r.longest = max(r.longest, m3u8.SegmentDuration(line.Value))
		to = append(to, line.Text...)
	case strings.HasPrefix(line.Tag, "#EXT-X-"):
		r.note(line)
		to = r.appendTag(to, line)
	default:
		to = append(to, line.Text...)
	}
	return append(to, line.Raw[line.Start+len(line.Text):]...)
}

// maxRewrittenTag bounds a tag with its hints, in bytes. Variables can make each of thousands of URIs in
// one tag as long as a line. The URIs beyond it get no hint.
const maxRewrittenTag = 16 * maxLine

// appendTag appends a tag with hints in its attributes.
func (r *rewriter) appendTag(to []byte, line m3u8.Line) []byte {
	limit := len(to) + maxRewrittenTag
	to = append(to, line.Text[:len(line.Text)-len(line.Value)]...)
	copied := 0 // bytes of the attribute list
	for a := range m3u8.Attributes(line.Value) {
		if !a.Quoted || !isURI(a.Name) || len(to) >= limit {
			continue
		}
		to = append(to, line.Value[copied:a.Start]...)
		if line.Tag == "#EXT-X-RENDITION-REPORT" {
			to = append(to, r.reported(a.Value)...)
		} else {
			to = r.appendURI(to, a.Value)
		}
		copied = a.Start + len(a.Value)
	}
	return append(to, line.Value[copied:]...)
}

// note reads a tag that applies to the whole playlist.
func (r *rewriter) note(line m3u8.Line) {
	switch line.Tag {
	case "#EXT-X-TARGETDURATION":
		r.target = m3u8.TargetDuration(line.Value)
	case "#EXT-X-MEDIA-SEQUENCE":
		r.next = m3u8.Number(line.Value)
		if r.long {
			r.sequence = r.next
		}
	case "#EXT-X-SKIP":
		for a := range m3u8.Attributes(line.Value) {
			if a.Name == "SKIPPED-SEGMENTS" {
				r.next += m3u8.Number(a.Value)
			}
		}
	case "#EXT-X-SERVER-CONTROL":
		r.long = false // a delta update is short, and must have the same URIs
	}
}

// isURI covers URI itself and the attributes of EXT-X-DATERANGE and EXT-X-CONTENT-STEERING.
func isURI(name string) bool {
	return name == "URI" || strings.HasSuffix(name, "-URI") || name == "X-ASSET-LIST"
}

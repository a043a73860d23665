package hls

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"srsx/proxy/http/hls/continuity"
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
	seal        func(link) string
	shorten     func(link) string // in place of either, in a long playlist
	viewerQuery string
	rules       Rules // of a proxy; may be nil

	// The viewer's variables decide the file. An edge's own fill the query that it seals.
	viewer, upstream variables

	long      bool // see longPlaylist
	sequence  int  // of the next segment
	lastShort struct {
		series      series
		query, hint string
	}

	lastSeries series        // of the last plain file name
	lastParams string        // added to that name
	target     time.Duration // EXT-X-TARGETDURATION, once it has been read
}

// newRewriter returns a rewriter without sign and seal. The playlist was fetched from hosts.
func (s *Server) newRewriter(section continuity.Section, playlist string, hosts []string) *rewriter {
	origin, _ := s.findOrigin(section.Origin)
	return &rewriter{base: &url.URL{Path: playlist}, hosts: slices.Concat(hosts, origin.Endpoints.HTTP), run: section.Run, long: isLong(section.Text)}
}

// begin prepares the rewriter for the first line of a playlist.
func (r *rewriter) begin(long bool) { //nolint:revive // the bool is state, not a mode
	wasLong := r.long
	r.long = long
	r.sequence = 0
	if wasLong || r.long || r.viewer.known != nil {
		r.lastSeries = series{}
	}
	r.viewer = variables{query: r.viewer.query}
	r.upstream = variables{query: r.upstream.query}
}

// after makes r continue the playlist of the previous section, whose rewriter may be nil.
func (r *rewriter) after(previous *rewriter) *rewriter {
	if previous != nil {
		r.viewer = previous.viewer
		r.upstream = previous.upstream
	}
	return r
}

// write sends rewritten lines one by one: hints make a hostile playlist many times longer.
func (r *rewriter) write(w *http1.Writer, text []byte) error {
	for line := range bytes.Lines(text) {
		if len(line) > maxLine {
			return errPlaylistTooLong
		}
		if _, err := w.Write(r.line(w.AvailableBuffer(), line)); err != nil {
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
func (r *rewriter) appendAll(to, text []byte) ([]byte, error) {
	for line := range bytes.Lines(text) {
		if len(line) > maxLine || len(to) > 4*maxPlaylist {
			return nil, errPlaylistTooLong
		}
		to = r.line(to, line)
	}
	return to, nil
}

// line appends one line and keeps its line ending.
func (r *rewriter) line(to, line []byte) []byte {
	end := len(line)
	for end > 0 && (line[end-1] == '\n' || line[end-1] == '\r') {
		end--
	}
	text := line[:end]
	switch {
	case end > 0 && text[0] == '#':
		if bytes.HasPrefix(text, []byte("#EXT-X-")) {
			return append(r.tag(to, text), line[end:]...)
		}
		return append(to, line...)
	case len(bytes.TrimSpace(text)) == 0:
		return append(to, line...)
	default:
		to = r.uri(to, text)
		r.sequence++
		if r.sequence == longPlaylist {
			r.lastSeries = series{}
		}
		return append(to, line[end:]...)
	}
}

// maxRewrittenTag bounds a tag with its hints, in bytes. Variables can make each of thousands of URIs in
// one tag as long as a line. The URIs beyond it get no hint.
const maxRewrittenTag = 16 * maxLine

// tag appends a tag with hints in its attributes (RFC 8216 section 4.2). An unclosed quote ends the
// list.
func (r *rewriter) tag(to, tag []byte) []byte {
	colon := bytes.IndexByte(tag, ':') + 1
	if string(tag[:colon]) == defineTag {
		return append(to, r.define(tag)...)
	}
	r.note(tag[:colon], tag[colon:])
	isReport := string(tag[:colon]) == "#EXT-X-RENDITION-REPORT:"
	if bytes.IndexByte(tag, '"') < 0 {
		return append(to, tag...)
	}
	limit := len(to) + maxRewrittenTag
	to = append(to, tag[:colon]...)
	for tag = tag[colon:]; colon > 0 && len(tag) > 0 && len(to) < limit; {
		value := bytes.IndexAny(tag, "=,") + 1
		if value == 0 {
			break
		}
		name := bytes.TrimSpace(tag[:value-1])
		quoted := tag[value-1] == '=' && value < len(tag) && tag[value] == '"'
		to = append(to, tag[:value]...)
		tag = tag[value:]
		if !quoted {
			continue // an unquoted value ends at the comma, as an empty name
		}
		length := bytes.IndexByte(tag[1:], '"')
		if length < 0 {
			break
		}
		to = append(to, '"')
		switch text := tag[1 : 1+length]; {
		case !isURI(string(name)):
			to = append(to, text...)
		case isReport:
			to = append(to, r.reported(string(text))...)
		default:
			to = r.uri(to, text)
		}
		to = append(to, '"')
		tag = tag[length+2:]
	}
	return append(to, tag...)
}

// note reads a tag that applies to the whole playlist.
func (r *rewriter) note(tag, value []byte) {
	switch string(tag) {
	case "#EXT-X-TARGETDURATION:":
		r.target = parseSeconds(value)
	case "#EXT-X-MEDIA-SEQUENCE:":
		if r.long {
			r.sequence, _ = strconv.Atoi(string(bytes.TrimSpace(value)))
		}
	case "#EXT-X-SERVER-CONTROL:":
		r.long = false // a delta update is short, and must have the same URIs
	}
}

// isURI covers URI itself and the attributes of EXT-X-DATERANGE and EXT-X-CONTENT-STEERING.
func isURI(name string) bool {
	return name == "URI" || strings.HasSuffix(name, "-URI") || name == "X-ASSET-LIST"
}

func parseSeconds(text []byte) time.Duration {
	n, err := strconv.ParseUint(string(bytes.TrimSpace(text)), 10, 16)
	if err != nil {
		return 0
	}
	return time.Duration(n) * time.Second
}

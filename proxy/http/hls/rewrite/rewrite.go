// Package rewrite is step 4 of an HLS request: it puts a hint into each URI of a playlist that leads to the origin.
package rewrite

import (
	"bufio"
	"errors"
	"io"
	"net/url"
	"strings"
	"time"

	"srsx/proxy/http/hls/link/filename"
	"srsx/proxy/http/hls/playlist"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/transport/http1"
)

// Rewriter adds a hint to each URI of a playlist that leads to the origin. It works on lines and
// quoted attributes, so all other bytes pass unchanged, also unknown tags (RFC 8216 section 4.1).
type Rewriter struct {
	Summary

	base  *url.URL // the playlist's path
	hosts []string // absolute URIs with these hosts lead to the origin
	run   int      // see params.Run

	// A proxy sets sign, whose hint follows the origin's query. An edge sets seal, whose hint
	// replaces that query and is followed by viewerQuery.
	sign        func(originURI) string
	seal        func(originURI) string
	shorten     func(originURI) string // in place of either, in a long playlist
	ViewerQuery string
	viewerTag   string      // see appendTagged; may be empty
	admitted    Viewer      // nil: the result is for all viewers
	rules       Credentials // of a proxy; may be nil

	isGuarded  bool   // no two files may share a hint
	OnUnlinked func() // called for a segment that gets no hint; may be nil

	// The viewer's variables decide the file. An edge's own fill the query that it seals.
	viewer, upstream variables

	long      bool // see longPlaylist
	sequence  int  // of the next segment
	lastShort struct {
		series            filename.Series
		query, mark, hint string
	}

	marker marker // at an edge
	mark   string // for the URIs of this line

	lastSeries filename.Series // of the last plain file name
	lastParams string          // added to that name
	isPersonal bool            // the viewer's query has a part in the result
}

// Summary is what a rewriter has read so far.
type Summary struct {
	Context string        // the last hls_ctx parameter that was removed
	Target  time.Duration // EXT-X-TARGETDURATION
	Longest time.Duration // of the values of EXTINF
	Next    int           // the media sequence number after the segments
}

// After makes r continue the playlist of the previous section, whose rewriter may be nil.
func (r *Rewriter) After(previous *Rewriter) *Rewriter {
	if previous != nil {
		r.viewer = previous.viewer
		r.upstream = previous.upstream
		r.marker = previous.marker
		r.Summary = previous.Summary
	}
	return r
}

// Write sends rewritten lines one by one: hints make a hostile playlist many times longer.
func (r *Rewriter) Write(w *http1.Writer, text []byte) error {
	for line := range m3u8.Lines(string(text)) {
		if len(line.Raw) > playlist.MaxLine {
			return playlist.ErrTooLong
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

// Stream is write for a playlist that is not in memory.
func (r *Rewriter) Stream(w *http1.Writer, in *bufio.Reader) error {
	for size := 0; ; {
		line, err := in.ReadSlice('\n')
		size += len(line)
		switch {
		case size > playlist.MaxSize, errors.Is(err, bufio.ErrBufferFull):
			return playlist.ErrTooLong
		case errors.Is(err, io.EOF):
			return r.Write(w, line)
		case err != nil:
			return http1.OriginFailure(err)
		}

		err = r.Write(w, line)
		if err != nil {
			return err
		}
	}
}

// AppendAll appends rewritten lines, up to a limit.
func (r *Rewriter) AppendAll(to []byte, text string) ([]byte, error) {
	return r.appendUpTo(to, text, 4*playlist.MaxSize)
}

func (r *Rewriter) appendUpTo(to []byte, text string, limit int) ([]byte, error) {
	for line := range m3u8.Lines(text) {
		if len(line.Raw) > playlist.MaxLine || len(to) > limit {
			return nil, playlist.ErrTooLong
		}
		to = r.appendLine(to, line)
	}
	return to, nil
}

// appendLine appends one line and keeps the white space around it.
func (r *Rewriter) appendLine(to []byte, line m3u8.Line) []byte {
	to = append(to, line.Raw[:line.Start]...)
	if r.seal != nil {
		r.mark = r.marker.next(line)
	}

	switch {
	case line.IsURI():
		to = r.appendURI(to, line.Text)
		r.Next++
		r.sequence++
		if r.sequence == longPlaylist {
			r.lastSeries = filename.Series{}
		}
	case line.Tag == defineTag:
		r.isPersonal = true
		to = append(to, r.define(line)...)
	case line.Tag == "#EXTINF":
		r.Longest = max(r.Longest, m3u8.SegmentDuration(line.Value))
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
const maxRewrittenTag = 16 * playlist.MaxLine

// appendTag appends a tag with hints in its attributes.
func (r *Rewriter) appendTag(to []byte, line m3u8.Line) []byte {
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
func (r *Rewriter) note(line m3u8.Line) {
	switch line.Tag {
	case "#EXT-X-TARGETDURATION":
		r.Target = m3u8.TargetDuration(line.Value)
	case "#EXT-X-MEDIA-SEQUENCE":
		r.Next = m3u8.Number(line.Value)
		if r.long {
			r.sequence = r.Next
		}
	case "#EXT-X-SKIP":
		for a := range m3u8.Attributes(line.Value) {
			if a.Name == "SKIPPED-SEGMENTS" {
				r.Next += m3u8.Number(a.Value)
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

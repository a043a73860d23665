package link

import (
	"bufio"
	"errors"
	"io"
	"strconv"
	"strings"
	"time"

	"srsx/proxy/media/m3u8"
	"srsx/proxy/transport/http1"
)

// Rewriter adds a hint to each URI of a playlist that leads to the origin. It works on lines and
// quoted attributes, so all other bytes pass unchanged, also unknown tags (RFC 8216 section 4.1).
type Rewriter struct {
	Summary

	ViewerQuery string // follows the hints of an edge

	in      Input
	signer  signer
	section Section // that is being read

	viewerTag string // see writeTagged; may be empty
	admitted  Viewer // nil: the result is for all viewers

	// The viewer's variables decide the file. An edge's own fill the query that it seals.
	viewer, upstream variables

	long     bool   // see longPlaylist
	isMedia  bool   // the playlist lists segments
	isRanged bool   // the next segment is a byte range
	mark     string // for the URIs of this line, at an edge

	lastSeries seriesKey
	lastQuery  string // that it has got, with the question mark; empty: none
	isPersonal bool   // the viewer's query has a part in the result

	// Bytes so far: of the playlist, of the result, and of the URIs with their variables replaced.
	read, written, expanded int
}

// Summary is what a rewriter has read so far.
type Summary struct {
	Context string        // the last hls_ctx parameter that was removed
	Target  time.Duration // EXT-X-TARGETDURATION
	Longest time.Duration // of the values of EXTINF
	Next    int           // the media sequence number after the segments
}

// Write sends rewritten lines one by one: hints make a hostile playlist many times longer.
func (r *Rewriter) Write(w *http1.Writer, text []byte) error {
	for line := range m3u8.Lines(string(text)) {
		rewritten, err := r.appendBounded(w.AvailableBuffer(), line)
		if err != nil {
			return err
		}

		err = writeTagged(w, rewritten, r.viewerTag)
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
		case size > MaxPlaylist, errors.Is(err, bufio.ErrBufferFull):
			return ErrTooLong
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

// appendUpTo appends rewritten lines, up to a limit in bytes.
func (r *Rewriter) appendUpTo(to []byte, text string, limit int) (_ []byte, err error) {
	for line := range m3u8.Lines(text) {
		to, err = r.appendBounded(to, line)
		if err != nil || len(to) > limit {
			return nil, ErrTooLong
		}
	}
	return to, nil
}

// appendBounded is appendLine within [MaxLine] and [m3u8.MaxBuilt]. Beyond them it returns [ErrTooLong].
func (r *Rewriter) appendBounded(to []byte, line m3u8.Line) ([]byte, error) {
	if len(line.Raw) > MaxLine {
		return nil, ErrTooLong
	}

	r.read += len(line.Raw)
	result := r.appendLine(to, line)
	r.written += len(result) - len(to)

	if r.isOversized() {
		return nil, ErrTooLong
	}

	return result, nil
}

func (r *Rewriter) isOversized() bool { return max(r.written, r.expanded) > m3u8.MaxBuilt(r.read) }

// appendLine appends one line and keeps the white space around it.
func (r *Rewriter) appendLine(to []byte, line m3u8.Line) []byte {
	to = append(to, line.Raw[:line.Start]...)
	r.mark = r.markOf(line)

	switch {
	case line.IsURI():
		to = r.appendURI(to, line.Text)
		r.Next++
		r.isRanged = false
	case line.Tag == defineTag:
		to = append(to, r.define(line)...)
	case line.Tag == "#EXTINF":
		r.isMedia = true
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
const maxRewrittenTag = 16 * MaxLine

// appendTag appends a tag with hints in its attributes.
func (r *Rewriter) appendTag(to []byte, line m3u8.Line) []byte {
	limit := len(to) + maxRewrittenTag
	to = append(to, line.Text[:len(line.Text)-len(line.Value)]...)
	copied := 0 // bytes of the attribute list
	for a := range m3u8.Attributes(line.Value) {
		if !a.Quoted || !isURI(a.Name) || len(to) >= limit || r.isOversized() {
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

// note reads a tag that applies to later lines.
func (r *Rewriter) note(line m3u8.Line) {
	switch line.Tag {
	case "#EXT-X-TARGETDURATION":
		r.Target = m3u8.TargetDuration(line.Value)
	case "#EXT-X-MEDIA-SEQUENCE":
		r.Next = m3u8.Number(line.Value)
	case "#EXT-X-SKIP":
		skipped, _ := line.Attribute("SKIPPED-SEGMENTS")
		r.Next += m3u8.Number(skipped)
	case "#EXT-X-BYTERANGE":
		r.isRanged = true
	case "#EXT-X-SERVER-CONTROL":
		r.long = false // a delta update is short, and must have the same URIs
	}
}

// isURI covers URI itself and the attributes of EXT-X-DATERANGE and EXT-X-CONTENT-STEERING.
func isURI(name string) bool {
	return name == "URI" || strings.HasSuffix(name, "-URI") || name == "X-ASSET-LIST"
}

// Origins write new content under old names. So an edge adds a mark to the run in a file's hint, which
// is part of the cache key.
const (
	// ChangingMark is for a map or key. An encoder that returns with another size gets a new init.mp4,
	// and the playlist need not show that.
	ChangingMark = "~"
	// GrowingMark is for a file that is listed in byte ranges, which the origin may still append to.
	GrowingMark = "+"
	// sequenceMark precedes the number of a segment, whose name may come round again.
	sequenceMark = "."
)

// markOf returns the mark for the URIs of a line.
func (r *Rewriter) markOf(line m3u8.Line) string {
	switch line.Tag {
	case "#EXT-X-MAP", "#EXT-X-KEY", "#EXT-X-SESSION-KEY":
		return ChangingMark
	case "#EXT-X-PART":
		if _, isRanged := line.Attribute("BYTERANGE"); isRanged {
			return GrowingMark
		}
	}

	if !line.IsURI() || !r.isMedia || !r.in.HidesQuery {
		return ""
	}
	if r.isRanged {
		return GrowingMark
	}

	return sequenceMark + strconv.FormatInt(int64(r.Next), 36)
}

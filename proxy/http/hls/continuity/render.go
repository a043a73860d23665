package continuity

import (
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"srsx/proxy/http/hls/link"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/origin/fingerprint"
)

// render writes the playlist for a viewer with that hls_ctx.
func (w *window) render(context string) (sections []link.Section) {
	const minVersion = 3 // has IV and fractions of seconds

	w = w.withoutLastGaps()

	first := w.Segments[0]
	first.Marked = first.Marked && first.Discontinuity > 0
	if first.Marked {
		first.Discontinuity--
	}
	text := fmt.Appendf(nil, "#EXTM3U\n#EXT-X-VERSION:%d\n#EXT-X-MEDIA-SEQUENCE:%d\n#EXT-X-TARGETDURATION:%d\n",
		max(w.Version, minVersion), first.Sequence, w.Target)
	if first.Discontinuity > 0 {
		text = fmt.Appendf(text, "#EXT-X-DISCONTINUITY-SEQUENCE:%d\n", first.Discontinuity)
	}
	text = append(text, w.Head...)
	finish := func(last segment) {
		sections = append(sections, link.Section{Text: withContext(text, context), Origin: last.Origin, Run: last.Run})
		text = nil
	}
	for i, s := range w.Segments {
		if before := w.Segments[max(i-1, 0)]; before.Run != s.Run {
			finish(before)
			if before.has("#EXT-X-KEY") {
				text = append(text, "#EXT-X-KEY:METHOD=NONE\n"...)
			}
		} else if i > 0 {
			s.Inherited = nil
		} else {
			s.Marked = first.Marked
		}
		text = s.append(text)
	}
	text = appendTags(text, w.Trailer, "")
	finish(w.last())
	return sections
}

// withoutLastGaps holds gaps back until a segment follows them. Shaka Player 5 stops for good at one that has no successor.
func (w *window) withoutLastGaps() *window {
	for len(w.Segments) > 1 && w.last().IsGap {
		w = new(*w)
		w.Segments = w.Segments[:len(w.Segments)-1]
	}

	return w
}

var contextParameter = regexp.MustCompile(`hls_ctx=[^&"\s]*`)

// withContext puts a viewer's own hls_ctx in place of the one that a text was fetched with.
func withContext(text []byte, context string) []byte {
	if context == "" {
		return text
	}
	return contextParameter.ReplaceAllLiteral(text, []byte("hls_ctx="+url.QueryEscape(context[:min(len(context), maxContext)])))
}

const maxContext = 64 // bytes; SRS makes 8

// has reports whether a key or map applies to the segment.
func (s segment) has(tag string) bool {
	isInherited := slices.ContainsFunc(s.Inherited, func(line string) bool { return strings.HasPrefix(line, tag) })
	return isInherited || strings.Contains(s.Tags, tag)
}

func (s segment) append(text []byte) []byte {
	if s.Marked {
		text = append(text, "#EXT-X-DISCONTINUITY\n"...)
	}
	for _, line := range s.Inherited {
		text = append(append(text, line...), '\n')
	}
	if s.IsGap {
		text = append(text, "#EXT-X-GAP\n"...)
	}
	text = appendTags(text, s.Tags, "#EXT-X-DISCONTINUITY")
	if s.Key != "" && s.IV != s.Sequence {
		text = fmt.Appendf(text, "%s,IV=0x%032x\n", s.Key, s.IV)
	}
	if s.Range != "" {
		text = append(append(text, s.Range...), '\n')
	}
	return append(append(text, s.URI...), '\n')
}

// appendTags copies lines, without one tag and those that render writes itself. Rendition
// reports go too: they have the origin's numbers.
func appendTags(text []byte, lines, except string) []byte {
	for line := range m3u8.Lines(lines) {
		switch line.Tag {
		case "", except, "#EXTM3U", "#EXT-X-VERSION", "#EXT-X-TARGETDURATION", "#EXT-X-MEDIA-SEQUENCE",
			"#EXT-X-DISCONTINUITY-SEQUENCE", "#EXT-X-BYTERANGE", "#EXT-X-SKIP", "#EXT-X-RENDITION-REPORT":
		default:
			if !m3u8.IsHeadTag(line.Tag) {
				text = append(append(text, line.Text...), '\n')
			}
		}
	}
	return text
}

// Cut returns a media playlist without the segments before a sequence number, or nil if none is left.
// The others keep their numbers, keys and maps.
func Cut(text string, from int) []byte {
	w := parse(text, fingerprint.Full{})
	if w == nil || from >= w.next() {
		return nil
	}

	w.Segments = w.between(from, w.next())

	// A key or map that the first segment replaces is of the segments before it.
	first := &w.Segments[0]
	first.Inherited = slices.DeleteFunc(slices.Clone(first.Inherited), func(line string) bool {
		tag, _, _ := strings.Cut(line, ":")
		return strings.Contains(first.Tags, tag+":")
	})

	return w.render("")[0].Text
}

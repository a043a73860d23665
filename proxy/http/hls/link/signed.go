package link

import (
	"regexp"
	"slices"
	"strings"

	"srsx/proxy/media/m3u8"
	"srsx/proxy/transport/http1"
)

// Signed is a playlist with hints, for all viewers.
type Signed struct {
	Summary

	Text string
	own  string // see fill
}

// Sign rewrites a playlist for all viewers. It returns nil if its links depend on the viewer's request, or if
// the result exceeds limit bytes.
func Sign(in Input, sections []Section, limit int) *Signed {
	r := NewRewriter(in)

	var text []byte
	for _, section := range sections {
		r.Begin(section)
		text = slices.Grow(text, min(4*len(section.Text), MaxLine)) // hints take most of it

		var err error
		text, err = r.appendUpTo(text, string(section.Text), limit)
		if err != nil || r.isPersonal || m3u8.IsMaster(section.Text) {
			return nil
		}
	}

	return &Signed{Summary: r.Summary, Text: string(text)}
}

// Send writes the playlist with a viewer's tag, which may be empty.
func (s *Signed) Send(w *http1.Writer, tag string) error {
	if tag == "" && (s.own == "" || !strings.Contains(s.Text, placeholder)) {
		w.Length = int64(len(s.Text))
		_, err := w.WriteString(s.Text)

		return err
	}

	for line := range strings.Lines(s.Text) { // a slow viewer must not hold a copy of the whole text
		err := writeTagged(w, append(w.AvailableBuffer(), fill(line, s.own)...), tag)
		if err != nil {
			return err
		}
	}

	return nil
}

// writeTagged writes a line of a playlist, with tag at the end of each query that has a hint.
func writeTagged(w *http1.Writer, line []byte, tag string) error {
	if tag != "" {
		line = hintedQuery.ReplaceAllFunc(line, func(query []byte) []byte { return append(slices.Clip(query), tag...) })
	}

	_, err := w.Write(line)

	return err
}

var hintedQuery = regexp.MustCompile(`\?[^"#\s]*` + HintParam + `=[^"#\s]*`)

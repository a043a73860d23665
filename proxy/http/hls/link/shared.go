package link

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"srsx/proxy/media/m3u8"
	"srsx/proxy/origin/fingerprint"
	"srsx/proxy/transport/http1"
)

// Signed is a playlist with hints, for all viewers.
type Signed struct {
	Summary

	Text string
	own  string // see [Fill]
}

// Sign rewrites a playlist for all viewers. It returns nil if its links depend on the viewer's request, or if
// the result exceeds limit bytes.
func Sign(in Input, sections []Section, limit int) *Signed {
	r := NewRewriter(in)

	var text []byte
	for _, section := range sections {
		r.Begin(section)

		var err error
		text, err = r.appendUpTo(text, string(section.Text), limit)
		if err != nil || r.isPersonal || m3u8.IsMaster(section.Text) {
			return nil
		}
	}

	return &Signed{Summary: r.Summary, Text: string(text)}
}

// Shared signs each version of a playlist once, although each viewer of a proxy gets its own response from the
// origin. The zero value is ready for concurrent use.
type Shared struct {
	Versions[scope, *Signed] // nil: each viewer needs its own rewriter
}

// scope is all that a proxy's hints depend on, beside the text.
type scope struct {
	names               string // a copy, which keeps no request in memory
	origin              fingerprint.Full
	key                 Key
	run                 int
	period              int64
	isGuarded, isStrict bool
}

// Sign is [Sign] for a playlist of one section. ok is false in place of nil, and beyond [MaxVersion].
func (s *Shared) Sign(in *Input, section Section) (signed Signed, ok bool) {
	if len(section.Text) > MaxVersion || m3u8.IsMaster(section.Text) {
		return Signed{}, false
	}

	names := append(make([]string, 0, 8), in.Stream.VHost, in.Stream.App, in.Stream.Name, in.Path, string(in.Show), Separator)
	of := scope{
		names: strings.Join(append(names, in.Hosts...), Separator), origin: section.Origin, key: in.Key,
		run: section.Run, period: PeriodOf(time.Now()), isGuarded: in.IsGuarded, isStrict: in.IsStrict,
	}

	common, own := s.Get(of, section.Text, func(text string) (*Signed, int) {
		result := Sign(*in, []Section{{Text: []byte(text), Origin: of.origin, Run: of.run}}, 4*MaxVersion)
		if result == nil {
			return nil, len(of.names)
		}

		return result, len(of.names) + len(result.Text)
	})
	if common == nil {
		return Signed{}, false
	}

	signed = *common
	signed.own = own
	signed.Context = Fill(signed.Context, own)

	return signed, true
}

// Send writes the playlist with a viewer's tag, which may be empty.
func (s *Signed) Send(w *http1.Writer, tag string) error {
	if s.own == "" && tag == "" {
		w.Length = int64(len(s.Text))
		_, err := w.WriteString(s.Text)

		return err
	}

	for line := range strings.Lines(s.Text) { // a slow viewer must not hold a copy of the whole text
		err := writeTagged(w, AppendFilled(w.AvailableBuffer(), line, s.own), tag)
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

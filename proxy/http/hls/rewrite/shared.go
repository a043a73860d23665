package rewrite

import (
	"strings"
	"time"

	"srsx/proxy/http/hls/link/hint"
	"srsx/proxy/http/hls/link/params"
	"srsx/proxy/http/hls/version"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/origin/fingerprint"
	"srsx/proxy/transport/http1"
)

// maxShared bounds a shared playlist with its hints, in bytes.
const maxShared = 4 * version.MaxText

// Shared signs each version of a playlist once, for all viewers of a proxy. The zero value is ready for
// concurrent use.
type Shared struct {
	versions version.Cache[scope, *Signed] // nil: each viewer needs its own rewriter
}

// scope is all that a proxy's hints depend on, beside the text.
type scope struct {
	names             string // a copy, which keeps no request in memory
	origin            fingerprint.Full
	key               hint.Key
	run               int
	period            int64
	isGuarded, strict bool
}

func scopeOf(in *Input, strict bool) scope {
	names := append(make([]string, 0, 8), in.Stream.VHost, in.Stream.App, in.Stream.Name, in.Path, string(in.Show), params.Separator)
	return scope{
		names: strings.Join(append(names, in.Hosts...), params.Separator), origin: in.Section.Origin, key: in.Key,
		run: in.Section.Run, period: hint.PeriodOf(time.Now()), isGuarded: in.IsGuarded, strict: strict,
	}
}

// Signed is a playlist with hints.
type Signed struct {
	Summary

	IsUnlinked bool // a segment has got no hint

	text, own string // see [version.Fill]
}

// Sign returns what the rewriter of [ForProxy] would write. ok is false for a playlist that is too long, or
// whose links depend on the viewer's request.
func (s *Shared) Sign(in Input, strict bool) (signed Signed, ok bool) {
	text := in.Section.Text
	if len(text) > version.MaxText || m3u8.IsMaster(text) {
		return Signed{}, false
	}

	of := scopeOf(&in, strict)
	common, own := s.versions.Get(of, text, func(text string) (*Signed, int) {
		result, size := signCommon(ForProxy(in, strict, nil), text)
		return result, size + len(of.names)
	})
	if common == nil {
		return Signed{}, false
	}

	signed = *common
	signed.own = own
	signed.Context = version.Fill(signed.Context, own)
	return signed, true
}

// signCommon returns a playlist for all viewers, or nil, and the bytes that it keeps in memory.
func signCommon(r *Rewriter, text string) (signed *Signed, size int) {
	signed = new(Signed)
	r.OnUnlinked = func() { signed.IsUnlinked = true }

	rewritten, err := r.appendUpTo(make([]byte, 0, 4*len(text)), text, maxShared)
	if err != nil || r.isPersonal {
		return nil, 0
	}

	signed.Summary = r.Summary
	signed.text = string(rewritten)
	return signed, len(rewritten)
}

// Sweep frees the memory of old versions.
func (s *Shared) Sweep(now time.Time) { s.versions.Sweep(now) }

// Send writes the playlist with a viewer's tag, which may be empty.
func (s *Signed) Send(w *http1.Writer, tag string) error {
	if s.own == "" && tag == "" && len(s.text) <= cap(w.AvailableBuffer()) {
		_, err := w.Write(append(w.AvailableBuffer(), s.text...))
		return err
	}

	for line := range strings.Lines(s.text) { // a slow viewer must not hold a copy of the whole text
		filled := version.AppendFilled(w.AvailableBuffer(), line, s.own)
		if tag != "" {
			filled = appendTagged(nil, filled, tag)
		}

		_, err := w.Write(filled)
		if err != nil {
			return err
		}
	}
	return nil
}

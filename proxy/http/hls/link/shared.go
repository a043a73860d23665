package link

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"srsx/proxy/media/m3u8"
	"srsx/proxy/origin/fingerprint"
)

// All viewers of a playlist share the work on each version of it. An origin may write a viewer's session or token
// into each URI, so no two viewers get the same text. [Shared] therefore puts a placeholder there. It finds a result
// by the whole text that remains, so a viewer gets nothing that its own response from the origin did not have.

const (
	// maxVersion bounds a playlist that is shared, in bytes: four hours of two-second segments.
	maxVersion = 256 << 10

	maxVersionMemory = 8 << 20 // bytes
	entryCost        = 512     // bytes, beside its text and its result
)

// Shared signs each version of a playlist once, although each viewer of a proxy gets its own response from the
// origin. Versions are soon outdated, so it drops all of them when it is full, and at each Sweep. The zero value
// is ready for concurrent use.
type Shared struct {
	mu      sync.RWMutex        // guards the rest
	results map[version]*Signed // nil: each viewer needs its own rewriter
	used    int                 // bytes
}

// version is all that a proxy's hints depend on.
type version struct {
	scope scope
	text  string
}

type scope struct {
	names               string // a copy, which keeps no request in memory
	origin              fingerprint.Full
	key                 Key
	run                 int
	period              int64
	isGuarded, isStrict bool
}

// Sign is [Sign] for a proxy's playlist of one section, up to maxVersion. Concurrent requests may each sign it.
func (s *Shared) Sign(in *Input, section Section) *Signed {
	if len(section.Text) > maxVersion || m3u8.IsMaster(section.Text) {
		return nil
	}

	common, own := split(make([]byte, 0, 1<<10), section.Text)
	names := append(make([]string, 0, 8), in.Stream.VHost, in.Stream.App, in.Stream.Name, in.Path, string(in.Show), Separator)
	of := scope{
		names: strings.Join(append(names, in.Hosts...), Separator), origin: section.Origin, key: in.Key,
		run: section.Run, period: periodOf(time.Now()), isGuarded: in.IsGuarded, isStrict: in.IsStrict,
	}

	s.mu.RLock()
	result, isKnown := s.results[version{of, string(common)}]
	s.mu.RUnlock()

	if !isKnown {
		section.Text = bytes.Clone(common)
		result = Sign(*in, []Section{section}, 4*maxVersion)
		s.add(version{of, string(common)}, result)
	}
	if result == nil || own == "" {
		return result
	}

	signed := *result
	signed.own = own
	signed.Context = fill(signed.Context, own)

	return &signed
}

func (s *Shared) add(of version, result *Signed) {
	size := entryCost + len(of.text) + len(of.scope.names) + len(cmp.Or(result, &Signed{}).Text)

	s.mu.Lock()
	defer s.mu.Unlock()

	if s.results == nil || s.used+size > maxVersionMemory {
		s.results = make(map[version]*Signed)
		s.used = 0
	}

	s.results[of] = result
	s.used += size
}

// Sweep frees the memory of all versions.
func (s *Shared) Sweep() {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.results = nil
}

// placeholder stands for the viewer's own part of a URI. It never leaves the process.
const placeholder = "~own!"

// split returns a playlist with placeholders, for which it may use a buffer, and the text that they stand for. That
// is the first query, wherever it is repeated: MediaMTX writes the viewer's query into each URI. Of SRS's
// hls_ctx it is only the value, because later steps look for the name.
func split(buffer, text []byte) (common []byte, own string) {
	start := bytes.IndexByte(text, '?')
	if start < 0 || bytes.Contains(text, []byte(placeholder)) {
		return text, ""
	}

	query := text[start:]
	if end := slices.IndexFunc(query, endsURI); end >= 0 {
		query = query[:end]
	}

	value, isContext := bytes.CutPrefix(query[1:], []byte(ContextParam+"="))
	if !isOpaque(value) || (isContext && slices.Contains(value, '&')) {
		return text, ""
	}

	for {
		at := bytes.Index(text, query)
		if at < 0 {
			return append(buffer, text...), string(value)
		}

		end := at + len(query)
		buffer = append(buffer, text[:end]...)
		if end == len(text) || endsURI(text[end]) {
			buffer = append(buffer[:len(buffer)-len(value)], placeholder...)
		}
		text = text[end:]
	}
}

func endsURI(c byte) bool { return c == '\n' || c == '\r' || c == '"' }

// isOpaque reports whether a part of a query means nothing to the parser of playlists and to this proxy.
func isOpaque(value []byte) bool {
	isSpecial := func(c byte) bool { return c <= ' ' || c >= 0x7f || c == '#' || c == '?' || c == ',' || c == '{' }
	hasKnownName := bytes.Contains(value, []byte(HintParam)) || bytes.Contains(value, []byte(ContextParam))
	return len(value) > 0 && !hasKnownName && !slices.ContainsFunc(value, isSpecial)
}

// fill puts a viewer's own part, as split has returned it, back into a text.
func fill(common, own string) string {
	if own == "" {
		return common
	}
	return strings.ReplaceAll(common, placeholder, own)
}

package access

import (
	"strings"

	"srsx/proxy/gate/identify"
)

// Pattern matches app/name or vhost/app/name. A star stands for any text, slashes included.
type Pattern struct{ text string }

// NewPattern returns the pattern for a text, whose escapes it decodes.
func NewPattern(text string) Pattern { return Pattern{identify.Unescape(text)} }

// Matches reports whether the pattern matches all of a text.
func (p Pattern) Matches(text string) bool {
	first, rest, hasStar := strings.Cut(p.text, "*")
	text, ok := strings.CutPrefix(text, first)
	if !ok || !hasStar {
		return ok && text == ""
	}
	for {
		piece, after, more := strings.Cut(rest, "*")
		if !more {
			return strings.HasSuffix(text, piece)
		}
		_, text, ok = strings.Cut(text, piece)
		if !ok {
			return false
		}
		rest = after
	}
}

// splitStem splits a path before the first dot of its last part.
func splitStem(path string) (stem, ext string) {
	start := strings.LastIndexByte(path, '/') + 1
	dot := strings.IndexByte(path[start:], '.')
	if dot < 0 {
		return path, ""
	}
	return path[:start+dot], path[start+dot:]
}

// gramSize is the length in bytes of the pieces by which an index finds patterns.
const gramSize = 4

// index finds the patterns that match a text without trying each. It lists a pattern under one
// piece of its fixed text, the one that the fewest patterns share. Patterns without such a piece
// are under "".
type index map[string][]indexed

type indexed struct {
	Pattern

	rule int    // position in its list
	ext  string // that was cut from the pattern, if any
}

func (x index) add(entry indexed) {
	best := ""
	for fixed := range strings.SplitSeq(entry.text, "*") {
		for end := len(fixed); end >= gramSize; end-- {
			gram := fixed[end-gramSize : end]
			if best == "" || len(x[gram]) < len(x[best]) {
				best = gram
			}
		}
	}
	x[best] = append(x[best], entry)
}

// lists calls visit with each list that may have a pattern for the text. A list is in the order of
// the rules, and may come more than once.
func (x index) lists(text string, visit func([]indexed)) {
	visit(x[""])
	for end := gramSize; end <= len(text); end++ {
		if list := x[text[end-gramSize:end]]; list != nil {
			visit(list)
		}
	}
}

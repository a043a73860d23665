package access

import (
	"slices"

	"srsx/lb"
)

// MatchAny returns a function that reports whether one of some patterns matches a stream. It returns nil for
// no patterns.
func MatchAny(texts []string) func(lb.Stream) bool {
	if len(texts) == 0 {
		return nil
	}
	var patterns []Pattern
	for _, text := range texts {
		patterns = append(patterns, NewPattern(text))
	}
	return func(s lb.Stream) bool {
		full, short := nameOf(s)
		return slices.ContainsFunc(patterns, func(p Pattern) bool { return p.Matches(short) || p.Matches(full) })
	}
}

package continuity

import (
	"slices"
	"strings"

	"srsx/proxy/origin/fingerprint"
)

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

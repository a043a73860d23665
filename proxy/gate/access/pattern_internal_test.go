package access

import (
	"fmt"
	"testing"
)

func TestIndexTriesFewOfManyPatterns(t *testing.T) {
	for _, format := range []string{"live/cam%d", "live/user%d-*", "*/user%d/*", "site%d.example/*"} {
		x := index{}
		for i := range 10_000 {
			x.add(indexed{Pattern: NewPattern(fmt.Sprintf(format, i))})
		}
		tried := 0
		x.lists("site1234.example/live/user5678/cam9012", func(list []indexed) { tried += len(list) })
		if tried > 100 {
			t.Errorf("%s: %d patterns are tried", format, tried)
		}
	}
}

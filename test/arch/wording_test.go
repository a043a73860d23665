package arch

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

// personal matches words for people. In a sentence about software they hide which part acts.
var personal = regexp.MustCompile(`(?i)\b(who|whom|whoever|nobody|anybody|somebody|everybody|anew|likewise)\b`)

var comment = regexp.MustCompile(`(?m)(^|\s)// .*`)

func TestSentencesNameThePartThatActs(t *testing.T) {
	const limit = 10 // in 10,000 words
	root := os.DirFS("../..")
	read := func(name string) string {
		text, err := fs.ReadFile(root, name)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	texts := make(map[string][]string)
	for _, f := range sources(t) {
		texts["comments"] = append(texts["comments"], comment.FindAllString(read(f.name), -1)...)
	}
	for _, pattern := range []string{"*.md", "docs/*.md", "docs/*/*.md", "docs/*/*/*.md"} {
		pages, err := fs.Glob(root, pattern)
		if err != nil || len(pages) == 0 {
			t.Fatalf("no pages match %s: %v", pattern, err)
		}
		for _, page := range pages {
			texts["docs"] = append(texts["docs"], read(page))
		}
	}
	for kind, parts := range texts {
		text := strings.ReplaceAll(strings.Join(parts, " "), "// ", "")
		found := len(personal.FindAllString(text, -1))
		words := len(strings.Fields(text))
		t.Logf("%s: %d in %d words", kind, found, words)
		if found*10_000 >= limit*words {
			t.Errorf("%s: want fewer than %d in 10,000 words to match %s", kind, limit, personal)
		}
	}
}

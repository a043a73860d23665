package e2e

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"srsx/test/kit/peertest"
)

// The long form also builds and runs the result.
func TestRecipeOfAQuestionFitsTheCode(t *testing.T) { applyQuestionRecipe(t, t.TempDir()) }

// applyQuestionRecipe writes the changed files to a tree, and returns the recipe's text.
func applyQuestionRecipe(t *testing.T, tree string) string {
	t.Helper()

	page, err := os.ReadFile(filepath.Join(peertest.Root(t), "docs", "internals", "contributing.md"))
	if err != nil {
		t.Fatal(err)
	}

	_, recipe, _ := strings.Cut(string(page), "\n## Add a question to all peers\n")
	recipe, _, _ = strings.Cut(recipe, "\n## ")
	edits := regexp.MustCompile("(?s)\\[([^\\]]+)\\][^[]*?```diff\n(.*?)```").FindAllStringSubmatch(recipe, -1)
	if len(edits) == 0 || len(edits) > 4 {
		t.Fatalf("the recipe edits %d files; want one to four", len(edits))
	}

	for _, edit := range edits {
		addDiffLines(t, tree, edit[1], edit[2])
	}

	return recipe
}

// addDiffLines applies a diff that only adds lines, and writes the result to another tree.
// The context of each hunk must occur once in the file.
func addDiffLines(t *testing.T, tree, path, diff string) {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(peertest.Root(t), path))
	if err != nil {
		t.Fatal(err)
	}

	addedLine := regexp.MustCompile(`(?m)^\+.*\n`)
	marker := regexp.MustCompile(`(?m)^[+ ]`)
	text := string(content)
	for hunk := range strings.SplitSeq(diff, "@@\n") {
		before := marker.ReplaceAllString(addedLine.ReplaceAllString(hunk, ""), "")
		if n := strings.Count(text, before); n != 1 {
			t.Fatalf("%s has these lines of the recipe %d times; want once:\n%s", path, n, before)
		}

		text = strings.Replace(text, before, marker.ReplaceAllString(hunk, ""), 1)
	}

	copied := filepath.Join(tree, path)
	err = errors.Join(os.MkdirAll(filepath.Dir(copied), 0o700), os.WriteFile(copied, []byte(text), 0o600))
	if err != nil {
		t.Fatal(err)
	}
}

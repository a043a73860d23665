//go:build full

package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"srsx/test/kit/peertest"
)

// The pages that several tests read.
const (
	firstStreamGuide = "docs/guides/first-stream.md"
	originsGuide     = "docs/guides/origins.md"
	upgradeGuide     = "docs/guides/upgrade-origins.md"

	operations   = "docs/reference/operations.md"
	clusterPage  = "docs/reference/cluster.md"
	settingsPage = "docs/reference/settings.md"
	balancing    = "docs/reference/balancing.md"
)

// block is a fenced or indented block of a page.
type block struct {
	heading  string // with its # signs
	language string
	text     string
	excuse   string // why it is not run, from a comment "not run:" before it
}

// isCommands reports whether the block may hold commands. Unknown languages count as commands.
func (b block) isCommands() bool {
	return !slices.Contains([]string{"text", "json", "yaml", "nginx", "go"}, b.language)
}

// pagePart matches a heading, an excuse, a fenced block or an indented block.
var pagePart = regexp.MustCompile(`(?m)^(?P<heading>#+ .*)$` +
	`|^ *<!-- not run: (?P<excuse>.+) -->$` +
	"|^ *```(?P<language>\\w*)\n(?P<fenced>(?s:.*?))^ *```$" +
	`|^\n(?P<indented>(?: {4}.*\n)+)`)

// readPage returns a page of the manual, by its path in the checkout.
func readPage(t *testing.T, page string) string {
	t.Helper()

	text, err := os.ReadFile(filepath.Join(peertest.Root(t), page))
	if err != nil {
		t.Fatal(err)
	}

	return string(text)
}

// blocksOf returns all blocks of a page, in order.
func blocksOf(t *testing.T, page string) (blocks []block) {
	t.Helper()

	var next block
	for _, match := range pagePart.FindAllStringSubmatch(readPage(t, page), -1) {
		part := func(name string) string { return match[pagePart.SubexpIndex(name)] }

		switch {
		case part("heading") != "":
			next = block{heading: part("heading")}
		case part("excuse") != "":
			next.excuse = part("excuse")
		default:
			next.language = part("language")
			next.text = part("fenced") + part("indented")
			blocks = append(blocks, next)
			next.excuse = ""
		}
	}

	return blocks
}

// textsOf returns the texts of the wanted blocks of a page. It fails the test if there are none.
func textsOf(t *testing.T, page string, wanted func(block) bool) (texts []string) {
	t.Helper()

	for _, b := range blocksOf(t, page) {
		if wanted(b) {
			texts = append(texts, b.text)
		}
	}
	if len(texts) == 0 {
		t.Fatalf("%s lacks the blocks that this test reads", page)
	}

	return texts
}

// commandBlocks returns the blocks of commands under a heading, without the excused ones.
func commandBlocks(t *testing.T, page, heading string) []string {
	t.Helper()
	return textsOf(t, page, func(b block) bool { return b.heading == heading && b.isCommands() && b.excuse == "" })
}

// samplesIn returns the blocks of a page that are in one language.
func samplesIn(t *testing.T, page, language string) []string {
	t.Helper()
	return textsOf(t, page, func(b block) bool { return b.language == language })
}

// sectionOf returns a page's text from a heading to the next one below the title.
func sectionOf(t *testing.T, page, heading string) string {
	t.Helper()

	_, rest, found := strings.Cut(readPage(t, page), "\n"+heading+"\n")
	if !found {
		t.Fatalf("%s has no heading %q", page, heading)
	}

	section, _, _ := strings.Cut(rest, "\n##")
	return section
}

// standIns returns the line of bash that defines sudo, scp, ssh and systemctl for a page's commands.
func standIns(t *testing.T) string {
	t.Helper()
	return ". '" + filepath.Join(peertest.Root(t), "test/e2e/testdata/machine/commands.sh") + "'\n"
}

package arch

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const checkout = "../.."

var (
	link      = regexp.MustCompile(`(?:\]\(|<img src=")([^)"\s]+)`)
	codeBlock = regexp.MustCompile("(?s)```.*?```")
	// mention matches the path of a page in any text. An anchor may follow, or a comma and a heading in quotes.
	mention = regexp.MustCompile(`(docs/[\w/-]+\.md(?:#[\w-]+)?)(?:,[\s#/]+\\?"([A-Z][^"\\\n]+)\\?")?`)
)

func TestNoLinkIsDead(t *testing.T) { checkLinks(t, checkout) }

func TestPackagedManualIsWholeAndHasNoDeadLink(t *testing.T) {
	packaged := t.TempDir()
	script := filepath.Join(checkout, "docs/deploy/package/manual.sh")
	if output, err := exec.CommandContext(t.Context(), "sh", script, checkout, packaged).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}

	// The index links to every page, so a missing page is a dead link.
	checkTarget(t, script, filepath.Join(packaged, "docs/README.md"))
	checkLinks(t, packaged)
}

func TestEveryPageIsInTheIndex(t *testing.T) {
	index := filepath.Join(checkout, "docs/README.md")
	decisions := filepath.Join(checkout, "docs/internals/adr/README.md")
	archiveReadme := filepath.Join(checkout, "docs/deploy/package/README.md")
	listed := slices.Concat(targetsOf(t, index), targetsOf(t, decisions), []string{index, archiveReadme})

	for _, page := range filesIn(t, filepath.Dir(index), ".md") {
		if !slices.Contains(listed, page) {
			t.Errorf("%s is not in the index", page)
		}
	}
}

// Messages, comments, alert rules and sample files send their readers to the manual.
func TestPagesThatTheCodeNamesExist(t *testing.T) {
	mentions := 0
	for _, name := range filesIn(t, checkout, ".go", ".js", ".ts", ".html", ".sh", ".yml", ".yaml", ".conf", ".service", ".1") {
		for _, found := range mention.FindAllStringSubmatch(readFile(t, name), -1) {
			mentions++
			target := filepath.Join(checkout, found[1])
			checkTarget(t, name, target)

			if heading := found[2]; heading != "" && !strings.Contains(readFile(t, target), "# "+heading+"\n") {
				t.Errorf("%s: %s has no heading %q", name, target, heading)
			}
		}
	}

	if mentions < 20 {
		t.Errorf("%d mentions found; want those of all files", mentions)
	}
}

// checkLinks checks the links of all pages below a folder.
func checkLinks(t *testing.T, root string) {
	t.Helper()
	links := 0
	for _, page := range filesIn(t, root, ".md") {
		for _, target := range targetsOf(t, page) {
			links++
			checkTarget(t, page, target)
		}
	}

	if links < 50 {
		t.Errorf("%d links found; want those of all pages", links)
	}
}

// checkTarget requires that PATH or PATH#ANCHOR exists.
func checkTarget(t *testing.T, from, target string) {
	t.Helper()
	path, anchor, _ := strings.Cut(target, "#")
	if _, err := os.Stat(path); err != nil {
		t.Errorf("%s: %s leads nowhere", from, target)
		return
	}

	if anchor != "" && !anchors(readFile(t, path))[anchor] {
		t.Errorf("%s: %s has no heading #%s", from, path, anchor)
	}
}

// targetsOf returns the paths, with their anchors, to which a page links. It leaves out other sites.
func targetsOf(t *testing.T, page string) []string {
	t.Helper()
	var targets []string
	for _, found := range link.FindAllStringSubmatch(codeBlock.ReplaceAllString(readFile(t, page), ""), -1) {
		if strings.HasPrefix(found[1], "#") {
			targets = append(targets, page+found[1])
		} else if !strings.Contains(found[1], "://") {
			targets = append(targets, filepath.Join(filepath.Dir(page), found[1]))
		}
	}

	return targets
}

// anchors returns the link targets in a page, named as GitHub names them.
func anchors(page string) map[string]bool {
	known := map[string]bool{"": true}
	fenced := false
	for line := range strings.Lines(page) {
		fenced = fenced != strings.HasPrefix(strings.TrimSpace(line), "```")
		heading := strings.TrimLeft(line, "#")
		if fenced || heading == line {
			continue
		}
		known[strings.Map(func(r rune) rune {
			switch {
			case r == ' ':
				return '-'
			case r == '-' || r == '_' || (r >= 'a' && r <= 'z') || (r >= '0' && r <= '9') || r > 0x7f:
				return r
			default:
				return -1
			}
		}, strings.ToLower(strings.TrimSpace(heading)))] = true
	}
	return known
}

// filesIn returns the files below a folder that have one of the extensions, except hidden, installed and built ones.
func filesIn(t *testing.T, root string, extensions ...string) []string {
	t.Helper()
	var files []string
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil || path == root {
			return err
		}

		isForeign := strings.HasPrefix(d.Name(), ".") || slices.Contains([]string{"node_modules", "artifacts", "dist"}, d.Name())
		if d.IsDir() && isForeign {
			return filepath.SkipDir
		}

		if !d.IsDir() && slices.Contains(extensions, filepath.Ext(path)) {
			files = append(files, path)
		}

		return nil
	})
	if err != nil {
		t.Fatal(err)
	}

	return files
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	return string(text)
}

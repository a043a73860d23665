package arch

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var link = regexp.MustCompile(`\]\(([^)\s]+)\)`)

var codeBlock = regexp.MustCompile("(?s)```.*?```")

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

func TestNoLinkIsDead(t *testing.T) {
	root := filepath.Join("..", "..")
	links := 0
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && path != root && strings.HasPrefix(d.Name(), ".") {
			return filepath.SkipDir
		}
		if filepath.Ext(path) != ".md" {
			return nil
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		for _, found := range link.FindAllStringSubmatch(codeBlock.ReplaceAllString(string(text), ""), -1) {
			if strings.Contains(found[1], "://") {
				continue // external links are not checked
			}
			links++
			to, anchor, _ := strings.Cut(found[1], "#")
			target := path
			if to != "" {
				target = filepath.Join(filepath.Dir(path), to)
			}
			info, err := os.Stat(target)
			if err != nil {
				t.Errorf("%s: %s leads nowhere", path, found[1])
				continue
			}
			if info.IsDir() || anchor == "" {
				continue
			}
			page, err := os.ReadFile(target)
			if err != nil {
				return err
			}
			if !anchors(string(page))[anchor] {
				t.Errorf("%s: %s has no heading #%s", path, target, anchor)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if links < 50 {
		t.Errorf("%d links found; want those of all pages", links)
	}
}

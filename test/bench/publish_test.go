//go:build full

package bench

import (
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"srsx/test/kit/peertest"
)

var (
	publishFlag  = flag.Bool("publish", false, "write the results of BenchmarkFigures into the manual and the README")
	markdownFlag = flag.Bool("markdown", false, "print the blocks of those pages, also for a part of the figures")
)

// The pages with generated blocks, from the root of the checkout.
const (
	readmePage      = "README.md"
	performancePage = "docs/reference/performance.md"
	scalePage       = "docs/reference/scale.md"
)

// pageBlock is the text between <!-- bench:NAME --> and <!-- /bench --> in a page.
type pageBlock struct{ page, name, text string }

// publishFigures measures the parts and writes the pages. It writes none unless all parts succeed.
func publishFigures(b *testing.B, parts []part) {
	isFiltered := strings.Contains(flag.Lookup("test.bench").Value.String(), "/") || flag.Lookup("test.skip").Value.String() != ""
	if isFiltered || runtime.GOOS != "linux" {
		b.Fatal("-publish needs all figures: run it on Linux, with -bench Figures and without -skip")
	}

	// A missing marker should not show only after a quarter of an hour.
	root := peertest.Root(b)
	if _, err := fillPages(root, new(report).blocks(parts, "")); err != nil {
		b.Fatal(err)
	}

	requireIdle(b)

	commit := commitOf(root)
	if err := measureParts(b, parts).publish(root, parts, commit); err != nil {
		b.Fatalf("write the pages: %v", err)
	}

	fmt.Println("wrote", performancePage, scalePage, readmePage)
}

// commitOf names the source of a checkout. Changed pages do not count, since each run changes them.
func commitOf(root string) string {
	hash, err := exec.Command("git", "-C", root, "rev-parse", "--short=8", "HEAD").Output()
	if err != nil {
		return "an unknown commit"
	}

	name := "commit " + strings.TrimSpace(string(hash))
	changes, err := exec.Command("git", "-C", root, "status", "--porcelain", "--", ":!*.md").Output()
	if err != nil || len(changes) > 0 {
		return name + " with local changes"
	}

	return name
}

// publish replaces the blocks of all pages under root. An incomplete report or a missing marker changes no page.
func (r *report) publish(root string, parts []part, commit string) error {
	if err := r.checkComplete(parts); err != nil {
		return fmt.Errorf("the run is incomplete, so no page was changed: %w", err)
	}

	pages, err := fillPages(root, r.blocks(parts, commit))
	if err != nil {
		return err
	}

	for page, text := range pages {
		err = errors.Join(err, os.WriteFile(filepath.Join(root, page), []byte(text), 0o600)) // a page keeps its mode
	}

	return err
}

// checkComplete returns an error for each part or row that lacks a valid result.
func (r *report) checkComplete(parts []part) error {
	errs := r.missingRows()
	for _, p := range parts {
		if !slices.Contains(r.complete, p.name) {
			errs = append(errs, fmt.Errorf("the part %s has failed, was skipped or has no table", p.name))
		}
	}

	isInvalid := func(f float64) bool { return math.IsNaN(f) || math.IsInf(f, 0) }
	for _, c := range r.tables {
		if len(c.rows) == 0 {
			errs = append(errs, fmt.Errorf("the table %q is empty", c.title))
		}

		for _, row := range c.rows {
			if ours := row.results(relaySrsx); len(ours) == 0 || slices.ContainsFunc(ours, isInvalid) {
				errs = append(errs, fmt.Errorf("srsx has lost media or has no result in %q", row.what))
			}
		}
	}

	if len(r.headlines()) == 0 || len(r.capacities()) == 0 {
		errs = append(errs, errors.New("no row is quoted for the README or scale.md"))
	}

	return errors.Join(errs...)
}

// blocks returns all generated text.
func (r *report) blocks(parts []part, commit string) []pageBlock {
	const legend = " Below 1, srsx needs less.\n" +
		"Each figure is a row of the page on performance. The last is the worst beside another program.\n\n"

	source := fmt.Sprintf("`make bench` measured these figures at %s, on %d cores.", commit, runtime.NumCPU())
	headlines := markdownTable([]string{"job", "load", "CPU time of srsx"}, r.headlines())
	capacities := markdownTable([]string{"load", unitPerGigabyte, "sessions per core", "cores for 10,000 sessions"}, r.capacities())

	blocks := []pageBlock{
		{readmePage, "headline", source + legend + headlines},
		{scalePage, "capacity", "These figures follow from the run at " + commit + ".\n\n" + capacities},
		{performancePage, "run", source + "\n\nThe run: " + r.machine},
	}

	var sections []section
	for _, p := range parts {
		sections = append(sections, p.section)
	}
	slices.Sort(sections)

	for _, s := range slices.Compact(sections) {
		var tables []string
		for _, c := range r.tables {
			shown := c.only(r.shown)
			if c.section == s && len(shown.rows) > 0 {
				tables = append(tables, shown.markdown())
			}
		}
		blocks = append(blocks, pageBlock{performancePage, string(s), strings.Join(tables, "\n\n")})
	}

	return blocks
}

// fillPages returns the new text of each page. Its markers must match the blocks one to one, so that no
// figure of an earlier run remains.
func fillPages(root string, blocks []pageBlock) (map[string]string, error) {
	const opening, closing = "<!-- bench:", "<!-- /bench -->"

	pages := make(map[string]string)
	filled := make(map[string]int)
	for _, b := range blocks {
		if filled[b.page] == 0 {
			text, err := os.ReadFile(filepath.Join(root, b.page))
			if err != nil {
				return nil, err
			}
			pages[b.page] = string(text)
		}

		marker := opening + b.name + " -->"
		before, rest, _ := strings.Cut(pages[b.page], marker)
		old, after, found := strings.Cut(rest, closing)
		if !found || strings.Contains(old, opening) {
			return nil, fmt.Errorf("%s lacks %s or its %s", b.page, marker, closing)
		}

		pages[b.page] = before + marker + "\n\n" + b.text + "\n\n" + closing + after
		filled[b.page]++
	}

	for page, text := range pages {
		if marked := strings.Count(text, opening); marked != filled[page] {
			return nil, fmt.Errorf("%s has %d generated blocks, but a run fills %d", page, marked, filled[page])
		}
	}

	return pages, nil
}

//go:build full

package bench

import (
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"srsx/test/kit/peertest"
)

func TestThePagesHaveABlockForEachSection(t *testing.T) {
	if _, err := fillPages(peertest.Root(t), new(report).blocks(publishedParts(), "")); err != nil {
		t.Error(err)
	}
}

func TestOneRunWritesAllPages(t *testing.T) {
	pages, err := newExampleRun().publish(t)
	if err != nil {
		t.Fatal(err)
	}

	for page, wanted := range map[string][]string{
		performancePage: {
			"a small machine",
			"| players | srsx | nginx |\n", // HAProxy did not run
			"| few, s of a core/GB | 2.00 (1.00 to 3.00) | 4.00; **0.60** (0.25 to 1.00) |",
		},
		readmePage: {"| at a proxy | few | **0.60** of nginx's |"},
		scalePage:  {"| at a proxy | 3.00 | 1060 | 10 |"},
	} {
		for _, text := range append(wanted, "commit abc", "prose above", "prose below") {
			if !strings.Contains(pages[page], text) {
				t.Errorf("%s lacks %q:\n%s", page, text, pages[page])
			}
		}

		if strings.Contains(pages[page], "many") {
			t.Errorf("%s has a row that is not for the manual:\n%s", page, pages[page])
		}

		if strings.Contains(pages[page], "stale") {
			t.Errorf("%s keeps text of the earlier run:\n%s", page, pages[page])
		}
	}
}

func TestAnIncompleteRunWritesNoPage(t *testing.T) {
	for name, damage := range map[string]func(*exampleRun){
		"a part has failed":     func(e *exampleRun) { e.complete = nil },
		"a table is empty":      func(e *exampleRun) { e.table("empty") },
		"srsx loses media":      func(e *exampleRun) { e.tables[0].rows[0].loses = map[string]bool{relaySrsx: true} },
		"a round has no number": func(e *exampleRun) { e.tables[0].rows[0].record(relaySrsx, math.NaN()) },
		"a row is missing":      func(e *exampleRun) { e.shown = []string{"renamed"} },
		"a marker is missing":   func(e *exampleRun) { e.files[performancePage] = examplePage("run") },
		"a block has no part":   func(e *exampleRun) { e.files[performancePage] = examplePage("run", "relays", "tls") },
	} {
		t.Run(name, func(t *testing.T) {
			e := newExampleRun()
			damage(e)

			pages, err := e.publish(t)
			if err == nil {
				t.Error("the run was published")
			}

			for page, text := range pages {
				if text != string(e.files[page].Data) {
					t.Errorf("%s has changed:\n%s", page, text)
				}
			}
		})
	}
}

// exampleRun is the report of one part, and the pages from an earlier run.
type exampleRun struct {
	report

	files fstest.MapFS
}

func newExampleRun() *exampleRun {
	e := &exampleRun{
		report: report{complete: []string{"play"}, shown: []string{"few, " + unitPerGigabyte}, machine: "a small machine"},
		files:  fstest.MapFS{readmePage: examplePage("headline"), scalePage: examplePage("capacity"), performancePage: examplePage("run", "relays")},
	}

	c := e.table("players", nginx, haproxy)
	c.section = inRelays
	add := func(what string, ours, theirs []float64) {
		row := comparison{what: what, unit: unitPerGigabyte, quote: quoted("at a proxy", nginx, haproxy)}
		for i := range ours {
			row.record(relaySrsx, ours[i])
			row.record(nginx, theirs[i])
		}
		c.add(row)
	}
	add("few", []float64{1, 2, 3}, []float64{4, 2, 5})
	add("many", []float64{3, 3, 3}, []float64{4, 4, 2})

	return e
}

func examplePage(blocks ...string) *fstest.MapFile {
	var page fstest.MapFile
	for _, name := range blocks {
		page.Data = append(page.Data, "prose above\n<!-- bench:"+name+" -->\nstale\n<!-- /bench -->\nprose below\n"...)
	}

	return &page
}

// publish returns the pages as they are on the disk afterwards.
func (e *exampleRun) publish(t *testing.T) (map[string]string, error) {
	root := t.TempDir()
	if err := os.CopyFS(root, e.files); err != nil {
		t.Fatal(err)
	}

	result := e.report.publish(root, []part{{name: "play", section: inRelays}}, "commit abc")

	pages := make(map[string]string)
	for page := range e.files {
		text, err := os.ReadFile(filepath.Join(root, page))
		if err != nil {
			t.Fatal(err)
		}
		pages[page] = string(text)
	}

	return pages, result
}

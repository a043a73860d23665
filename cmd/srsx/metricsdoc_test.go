package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

const metricsPage = "reference/metrics.md"

var (
	// metricRow matches a row of the page, with the metric's name and labels.
	metricRow = regexp.MustCompile("(?m)^\\| `(srsx_\\w+)` \\|([^|]*)\\|.*$")
	// metricLiteral matches a name in the sources, and the help text that follows it.
	metricLiteral = regexp.MustCompile(`"(srsx_\w+)"(?:,\s*(?:Help:\s*)?"([^"]+)")?`)
)

// declaredMetrics returns the help texts by name. It reads the sources, because no single peer serves every metric.
func declaredMetrics(t *testing.T) map[string]string {
	t.Helper()
	root := os.DirFS(filepath.Join(docs, ".."))
	helps := make(map[string]string)

	for _, part := range []string{"cluster", "cmd", "lb", "proxy"} {
		err := fs.WalkDir(root, part, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}

			text, err := fs.ReadFile(root, path)
			for _, found := range metricLiteral.FindAllStringSubmatch(string(text), -1) {
				helps[found[1]] += found[2]
			}

			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}

	return helps
}

func TestDocsListEveryMetric(t *testing.T) {
	helps := declaredMetrics(t)
	page := readDoc(t, metricsPage)

	want := metricRow.ReplaceAllStringFunc(page, func(row string) string {
		cells := metricRow.FindStringSubmatch(row)
		name := cells[1]

		help := helps[name]
		if help == "" {
			t.Errorf("%s has a row too many, or no help text after its name in the sources", name)
		}
		delete(helps, name)

		return "| `" + name + "` |" + cells[2] + "| " + help + " |"
	})
	for name := range helps {
		t.Errorf("%s has no row in %s", name, metricsPage)
	}

	if page == want {
		return
	}
	if !*update {
		t.Fatal("the meanings of the metrics are out of date: go test ./cmd/srsx -run TestDocs -update")
	}
	if err := os.WriteFile(filepath.Join(docs, metricsPage), []byte(want), 0o600); err != nil {
		t.Fatal(err)
	}
}

// This also finds a name that is built at run time, which the sources do not show.
func TestServedMetricsHaveTheirDocumentedLabels(t *testing.T) {
	t.Parallel()
	documented := make(map[string][]string)
	for _, cells := range metricRow.FindAllStringSubmatch(readDoc(t, metricsPage), -1) {
		documented[cells[1]] = slices.Sorted(strings.FieldsSeq(strings.ReplaceAll(cells[2], ",", " ")))
	}

	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-health-series", "live/*"}})
	p.StartOrigin(t, origintest.Config{})
	p.Publish(t, "one")
	p.HTTPStatus(t, "/live/none.flv")
	waittest.Eventually(t, "a session ended", func() bool { return p.Metric(t, "srsx_sessions_ended_total") == 1 })

	_, text := p.Local().Call(t, "GET", "/metrics", "")
	firstSeries := regexp.MustCompile(`(?m)^# TYPE (srsx_\w+) .*\n(.*)`).FindAllStringSubmatch(text, -1)
	if len(firstSeries) < 20 {
		t.Errorf("%d metrics are served; want most of them", len(firstSeries))
	}

	label := regexp.MustCompile(`[{,](\w+)="`)
	for _, series := range firstSeries {
		var served []string
		for _, found := range label.FindAllStringSubmatch(series[2], -1) {
			if found[1] != "le" { // a histogram's bucket
				served = append(served, found[1])
			}
		}

		want, hasRow := documented[series[1]]
		if !hasRow || !slices.Equal(served, want) {
			t.Errorf("%s lacks a row for %s with the labels %v", metricsPage, series[1], served)
		}
	}
}

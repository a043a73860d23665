package arch

import (
	"fmt"
	"go/constant"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

var (
	// limitRow matches a row of the page with a figure: its subject, its figures, and the comment with their sources.
	limitRow = regexp.MustCompile(`(?m)^\| ([^|\n]+) \| ([^|\n]*\d[^|\n]*) \|(?:.*<!-- (.+) -->)?`)
	figure   = regexp.MustCompile(`(\d[\d,.]*)(?: (KB|MB|s|min|h|days)\b)?`)
	goName   = regexp.MustCompile(`\b[A-Za-z][\w.]*`)
)

// units has the factor of each unit of the page and of the code.
var units = map[string]float64{
	"": 1, "KB": 1 << 10, "MB": 1 << 20,
	"s": float64(time.Second), "min": float64(time.Minute), "h": float64(time.Hour), "days": float64(24 * time.Hour),
	"time.Millisecond": float64(time.Millisecond), "time.Second": float64(time.Second),
	"time.Minute": float64(time.Minute), "time.Hour": float64(time.Hour),
}

// Each row names one source for each of its figures, as FOLDER.NAME. A NAME alone is in the previous folder.
func TestDocumentedLimitsAreThoseOfTheCode(t *testing.T) {
	page := readFile(t, filepath.Join(checkout, "docs/reference/limits.md"))
	rows := limitRow.FindAllStringSubmatch(page, -1)
	if marked := strings.Count(page, "--> |"); marked == 0 || len(rows) < marked {
		t.Fatalf("%d limits found; want all %d rows that name a source", len(rows), marked)
	}

	code := make(map[string]string) // by folder
	for _, f := range sources(t) {
		if !f.test() {
			code[f.dir] += readFile(t, filepath.Join(checkout, f.name))
		}
	}

	for _, row := range rows {
		t.Run(row[1], func(t *testing.T) { checkFigures(t, code, row[2], strings.Fields(row[3])) })
	}
}

func checkFigures(t *testing.T, code map[string]string, cell string, names []string) {
	t.Helper()
	figures := figure.FindAllStringSubmatch(cell, -1)
	if len(figures) != len(names) {
		t.Fatalf("the row has %d figures, and names %d sources", len(figures), len(names))
	}

	folder := ""
	for i, name := range names {
		if strings.Contains(name, ".") {
			folder, name, _ = strings.Cut(name, ".")
		}

		number, err := strconv.ParseFloat(strings.ReplaceAll(figures[i][1], ",", ""), 64)
		if err != nil {
			t.Fatal(err)
		}

		if actual := valueOf(t, code[folder], name); actual != number*units[figures[i][2]] {
			t.Errorf("limits.md says %s, but %s.%s is %.0f", figures[i][0], folder, name, actual)
		}
	}
}

// valueOf evaluates a name in the code of one package. Durations are in nanoseconds.
func valueOf(t *testing.T, code, name string) float64 {
	t.Helper()
	if factor, isUnit := units[name]; isUnit {
		return factor
	}

	expression := goName.ReplaceAllStringFunc(definitionOf(t, code, name), func(operand string) string {
		return fmt.Sprintf("%.0f", valueOf(t, code, operand))
	})

	result, err := types.Eval(token.NewFileSet(), nil, token.NoPos, expression)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}

	value, _ := constant.Float64Val(result.Value)

	return value
}

// definitionOf returns the one expression that gives a name its value.
func definitionOf(t *testing.T, code, name string) string {
	t.Helper()
	form := regexp.MustCompile(strings.ReplaceAll(strings.Join([]string{
		`^\s*(?:const )?NAME += (.+?)(?: +//.*)?$`, // a constant
		`cmp\.Or\([\w.]+\.NAME, ([^)]+)\)`,         // the default of a field
		`^\s*NAME: +(\d.*),$`,                      // a field with a fixed value
		`^\s*NAME .* as:"range \d+ (\d+)"`,         // the largest value of a setting
	}, "|"), "NAME", name))

	var definitions []string
	for line := range strings.SplitSeq(code, "\n") {
		if !strings.Contains(line, name) {
			continue
		}
		if found := form.FindStringSubmatch(line); found != nil {
			definitions = append(definitions, strings.Join(found[1:], ""))
		}
	}

	if len(definitions) != 1 {
		t.Fatalf("limits.md names %s, which has the definitions %q; want one", name, definitions)
	}

	return definitions[0]
}

//go:build full

package bench

import (
	"flag"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
)

var scaleBinary = flag.String("scale-binary", "", "srsx that BenchmarkScale runs as processes; default: this checkout")

// scaleTable is the result of one experiment.
type scaleTable struct {
	title   string
	columns []string
	rows    []table.Row
}

func (t *scaleTable) add(what, format string, args ...any) {
	row := table.Row{what, fmt.Sprintf(format, args...)}
	t.rows = append(t.rows, row)
	fmt.Printf("%s: %s\n", row...) // an experiment takes a minute or more
}

func (t *scaleTable) markdown() string {
	w := table.NewWriter()
	header := table.Row{t.title}
	for _, column := range t.columns {
		header = append(header, column)
	}
	w.AppendHeader(header)
	w.AppendRows(t.rows)
	return w.RenderMarkdown()
}

// BenchmarkScale runs the experiments of docs/reference/scale.md, once each, whatever -benchtime says.
func BenchmarkScale(b *testing.B) {
	for _, experiment := range []struct {
		name, title string
		measure     func(*testing.B, *scaleTable)
	}{
		{"processes", "100 processes", onOneHost},
		{"regions", "ten regions", inRegions},
		{"simulated", "simulated fleets", simulated},
	} {
		b.Run(experiment.name, func(b *testing.B) {
			t := &scaleTable{title: experiment.title, columns: []string{"measured"}}
			load := loadAverage()
			experiment.measure(b, t)
			fmt.Printf("\n%s\n%s\n\n", t.markdown(), hardware(load))
			b.ReportMetric(0, "ns/op") // results are in the table
		})
	}
}

// hardware is [machine] without the versions of other relays.
func hardware(loadBefore string) string {
	return fmt.Sprintf("%s, %d processors (%s), %s, %s; load average %s before, %s after.", time.Now().UTC().Format(time.DateOnly),
		runtime.NumCPU(), firstMatch("/proc/cpuinfo", "model name"), firstLine("uname", "-sr"), runtime.Version(), loadBefore, loadAverage())
}

package bench

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
)

// figure is one line of the report.
type figure struct {
	what     string
	measured string
	wanted   string // empty: no target
	beside   string // baseline from the same run; empty: none
	met      bool
}

// report holds the results in order.
type report struct {
	figures []figure
	tables  []*relayTable
}

func (r *report) add(f figure) { r.figures = append(r.figures, f) }

// table adds an empty table that compares srsx with the given relays.
func (r *report) table(title string, relays ...string) *relayTable {
	c := &relayTable{title: title, relays: relays}
	r.tables = append(r.tables, c)
	return c
}

// print writes the report as one table.
func (r *report) print() {
	for _, c := range r.tables {
		fmt.Println()
		c.print(os.Stdout)
	}
	if len(r.figures) == 0 {
		return
	}
	t := table.NewWriter()
	t.SetOutputMirror(os.Stdout)
	t.SetStyle(table.StyleLight)
	t.AppendHeader(table.Row{"figure", "measured", "wanted", "", "beside"})
	for _, f := range r.figures {
		verdict := ""
		switch {
		case f.wanted == "":
		case f.met:
			verdict = "met"
		default:
			verdict = "MISSED"
		}
		t.AppendRow(table.Row{f.what, f.measured, f.wanted, verdict, f.beside})
	}
	fmt.Println()
	t.Render()
	fmt.Println("load average at the end:", loadAverage())
}

func ms(d time.Duration) string { return fmt.Sprintf("%.2f ms", d.Seconds()*1000) }

// within returns a figure whose target is a maximum duration.
func within(what string, measured, limit time.Duration) figure {
	return figure{what: what, measured: ms(measured), wanted: "<= " + ms(limit), met: measured <= limit}
}

// part is a benchmark that can run alone.
type part struct {
	name    string
	measure func(*testing.B, *report)
}

// BenchmarkFigures measures all figures, or those named by -bench
// 'Figures/NAME', once each, whatever -benchtime says.
func BenchmarkFigures(b *testing.B) {
	var r report
	for _, part := range append([]part{
		{"placements", placements},
		{"routable", routable},
		{"million", millionStreams},
		{"alone", alone},
		{"failover", failover},
		{"idle", idle},
		{"converge", converge},
		{"webrtc", webrtcTrip},
		{"whep", whepToMany},
	}, onLinux()...) {
		load := loadAverage()
		tables := len(r.tables)
		began := time.Now()
		b.Run(part.name, func(b *testing.B) {
			part.measure(b, &r)
			fmt.Printf("%s took %s\n", part.name, time.Since(began).Round(time.Second))
			b.ReportMetric(0, "ns/op") // results are in the table
		})
		for _, c := range r.tables[tables:] {
			c.on = machine(load)
		}
	}
	r.print()
}

//go:build full

package bench

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"

	"srsx/test/kit/peertest"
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

	complete []string // the parts that have added a table, and have neither failed nor been skipped
	shown    []string // the labels of the rows that performance.md gets
	machine  string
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
}

func ms(d time.Duration) string { return fmt.Sprintf("%.2f ms", d.Seconds()*1000) }

// within returns a figure whose target is a maximum duration.
func within(what string, measured, limit time.Duration) figure {
	return figure{what: what, measured: ms(measured), wanted: "<= " + ms(limit), met: measured <= limit}
}

// section names a generated block of performance.md.
type section string

const (
	inRelays    section = "relays"
	inSessions  section = "sessions"
	inEdge      section = "edge"
	inTLS       section = "tls"
	inHLS       section = "hls"
	inWebRTC    section = "webrtc"
	inWHIP      section = "whip"
	inRTSP      section = "rtsp"
	inChannels  section = "channels"
	inHTTP2     section = "http2"
	inDatagrams section = "datagrams"
	inCluster   section = "cluster"

	unpublished section = ""
)

// part is a benchmark that can run alone.
type part struct {
	name    string
	section section // gets all its tables
	measure func(*testing.B, *report)
}

func (p part) isPublished() bool { return p.section != unpublished }

func allParts() []part {
	return append(onLinux(), []part{
		{"placements", inCluster, placements},
		{"failover", inCluster, failover},
		{"routable", unpublished, routable},
		{"million", unpublished, millionStreams},
		{"alone", unpublished, alone},
		{"idle", unpublished, idle},
		{"converge", unpublished, converge},
		{"webrtc", unpublished, webrtcTrip},
	}...)
}

func publishedParts() []part {
	return slices.DeleteFunc(allParts(), func(p part) bool { return !p.isPublished() })
}

// BenchmarkFigures measures the published figures, or those named by -bench Figures/NAME.
func BenchmarkFigures(b *testing.B) {
	if *publishFlag {
		publishFigures(b, publishedParts())
		return
	}

	measureParts(b, publishedParts())
}

// BenchmarkDetails prints every row of all parts, or of those named by -bench Details/NAME.
func BenchmarkDetails(b *testing.B) { measureParts(b, allParts()) }

// measureParts runs the parts in order, and prints their results.
func measureParts(b *testing.B, parts []part) *report {
	load := loadAverage()

	r := report{shown: manualRows()}
	for _, p := range parts {
		earlier := len(r.tables)
		began := time.Now()
		b.Run(p.name, func(b *testing.B) {
			p.measure(b, &r)
			fmt.Printf("%s took %s\n", p.name, time.Since(began).Round(time.Second))
			b.ReportMetric(0, "ns/op") // results are in the table

			if !b.Failed() && len(r.tables) > earlier {
				r.complete = append(r.complete, p.name)
			}
		})

		for _, c := range r.tables[earlier:] {
			c.section = p.section
		}
	}

	r.machine = machine(b, load)
	r.print()
	fmt.Println(r.machine)

	if *markdownFlag {
		for _, block := range r.blocks(parts, commitOf(peertest.Root(b))) {
			fmt.Printf("\n%s, <!-- bench:%s -->\n\n%s\n", block.page, block.name, block.text)
		}
	}

	return &r
}

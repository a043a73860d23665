package bench

import (
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
)

// Relays that every comparison includes.
const (
	relaySrsx   = "srsx"
	relayDirect = "direct" // no relay
)

// comparison is a table row: one metric of several relays under the same load.
type comparison struct {
	what   string
	unit   string
	by     map[string]float64 // relay
	loses  map[string]bool    // relays that lose or corrupt media; their figures are invalid
	wanted []target
	more   bool // higher is better
}

// target is a limit for srsx: absolute, or a ratio to another relay.
type target struct {
	limit float64
	of    string // relay; empty: the limit is absolute
}

// relayTable has a row per comparison and a column per relay.
type relayTable struct {
	title  string
	relays []string // besides srsx
	rows   []comparison
	on     string // machine, date and load average

	answered float64 // responses per second of srsx in the previous row
}

func (c *relayTable) add(row comparison) { c.rows = append(c.rows, row) }

func (c *relayTable) table() table.Writer {
	t := table.NewWriter()
	header := table.Row{c.title, relaySrsx}
	for _, relay := range c.relays {
		header = append(header, relay)
	}
	t.AppendHeader(append(header, "wanted", ""))
	for _, row := range c.rows {
		cells := table.Row{row.what + ", " + row.unit, row.own()}
		for _, relay := range c.relays {
			cells = append(cells, row.beside(relay))
		}
		t.AppendRow(append(cells, row.targets(), row.verdict()))
	}
	return t
}

// subtractDirect reduces each figure to the relay's overhead.
func (r comparison) subtractDirect() {
	for relay := range r.by {
		if relay != relayDirect {
			r.by[relay] = max(0, r.by[relay]-r.by[relayDirect])
		}
	}
}

const losesMedia = "loses media"

func (r comparison) own() string {
	if r.loses[relaySrsx] {
		return losesMedia
	}
	return short(r.by[relaySrsx])
}

// beside formats another relay's figure and the ratio of srsx to it.
func (r comparison) beside(relay string) string {
	theirs, ok := r.by[relay]
	switch {
	case r.loses[relay]:
		return losesMedia
	case !ok:
		return "absent"
	case theirs == 0, r.loses[relaySrsx]:
		return short(theirs)
	}
	return fmt.Sprintf("%s (%.2f)", short(theirs), r.by[relaySrsx]/theirs)
}

func (r comparison) sign() string {
	if r.more {
		return ">="
	}
	return "<="
}

func (r comparison) targets() string {
	var all []string
	for _, p := range r.wanted {
		text := r.sign() + " " + strconv.FormatFloat(p.limit, 'g', -1, 64)
		if p.of != "" {
			text += " of " + p.of
		}
		all = append(all, text)
	}
	return strings.Join(all, ", ")
}

// verdict checks the targets. It skips absent relays and names those that lose media.
func (r comparison) verdict() string {
	if r.loses[relaySrsx] {
		return "MISSED"
	}
	var verdict, lossy []string
	for _, p := range r.wanted {
		measured := r.by[relaySrsx]
		if p.of != "" {
			theirs, ok := r.by[p.of]
			if r.loses[p.of] {
				lossy = append(lossy, p.of+" "+losesMedia)
			}
			if !ok {
				continue
			}
			measured /= theirs
		}
		if (r.more && measured < p.limit) || (!r.more && measured > p.limit) {
			return "MISSED"
		}
		verdict = []string{"met"}
	}
	return strings.Join(append(verdict, lossy...), "; ")
}

// short formats f with about three significant digits.
func short(f float64) string {
	switch {
	case f == 0:
		return "0"
	case f >= 100:
		return fmt.Sprintf("%.0f", f)
	case f >= 10:
		return fmt.Sprintf("%.1f", f)
	case f >= 1:
		return fmt.Sprintf("%.2f", f)
	default:
		return fmt.Sprintf("%.3f", f)
	}
}

func (c *relayTable) print(to io.Writer) {
	t := c.table()
	t.SetOutputMirror(to)
	t.SetStyle(table.StyleLight)
	t.Render()
	_, _ = fmt.Fprintln(to, c.on)
}

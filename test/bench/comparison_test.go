//go:build full

package bench

import (
	"fmt"
	"io"
	"slices"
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

	rounds map[string][]float64 // by relay; see record
	quote  quote
}

// quote offers a row of CPU time to the README. All rows with the same load become one line. If
// their unit is [unitPerGigabyte], scale.md also gets the sessions per core.
type quote struct {
	load   string   // in a reader's words; empty: the row is not quoted
	beside []string // the relays to compare with
}

func quoted(load string, beside ...string) quote { return quote{load: load, beside: beside} }

const unitPerGigabyte = "s of a core/GB"

// record adds a relay's result of the next round, and makes the median its figure. Ratios are taken
// between results of the same round.
func (r *comparison) record(relay string, result float64) {
	if r.rounds == nil {
		r.rounds = make(map[string][]float64)
	}
	if r.by == nil {
		r.by = make(map[string]float64)
	}

	r.rounds[relay] = append(r.rounds[relay], result)
	r.by[relay] = middle(r.rounds[relay])
}

// middle returns the median, or the higher of the two middle values.
func middle(of []float64) float64 {
	sorted := slices.Sorted(slices.Values(of))
	return sorted[len(sorted)/2]
}

// target is a limit for srsx: absolute, or a ratio to another relay.
type target struct {
	limit float64
	of    string // relay; empty: the limit is absolute
}

// relayTable has a row per comparison and a column per relay.
type relayTable struct {
	title   string
	relays  []string // besides srsx
	rows    []comparison
	section section // set from its part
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
		cells := table.Row{row.label(), row.own()}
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
		if relay == relayDirect {
			continue
		}

		r.by[relay] = max(0, r.by[relay]-r.by[relayDirect])
		for i, result := range r.rounds[relay] {
			r.rounds[relay][i] = max(0, result-r.by[relayDirect])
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
}

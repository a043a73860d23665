//go:build full

package bench

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// markdownTable formats a header and its rows.
func markdownTable(header []string, rows [][]string) string {
	line := func(cells []string) string { return "| " + strings.Join(cells, " | ") + " |" }

	lines := []string{line(header), strings.Repeat("|---", len(header)) + "|"}
	for _, row := range rows {
		lines = append(lines, line(row))
	}

	return strings.Join(lines, "\n")
}

// markdown formats the table for the manual, without its targets and the relays that did not run.
func (c *relayTable) markdown() string {
	columns := []string{relaySrsx}
	for _, relay := range c.relays {
		hasRun := func(r comparison) bool { return r.loses[relay] || len(r.results(relay)) > 0 }
		if slices.ContainsFunc(c.rows, hasRun) {
			columns = append(columns, relay)
		}
	}

	var rows [][]string
	for _, row := range c.rows {
		cells := []string{row.label()}
		for _, relay := range columns {
			cells = append(cells, row.cell(relay))
		}
		rows = append(rows, cells)
	}

	return markdownTable(append([]string{c.title}, columns...), rows)
}

// cell formats a relay's figure, and the ratio of srsx to it. Delays get no ratio, since they may be near 0.
func (r comparison) cell(relay string) string {
	if r.loses[relay] {
		return losesMedia
	}

	results := r.results(relay)
	if len(results) == 0 {
		return "not measured"
	}

	typical := short(middle(results))
	ratios := r.ratios(relay)
	isDelay := slices.Contains(strings.Fields(r.unit), "ms")
	if relay == relaySrsx || isDelay || len(ratios) == 0 {
		return typical + spreadOf(results, short)
	}

	return fmt.Sprintf("%s; **%s**%s", typical, formatRatio(middle(ratios)), spreadOf(ratios, formatRatio))
}

// results returns a relay's valid results by round. A figure without rounds counts as one round.
func (r comparison) results(relay string) []float64 {
	only, isMeasured := r.by[relay]
	if !isMeasured || r.loses[relay] {
		return nil
	}
	if len(r.rounds[relay]) == 0 {
		return []float64{only}
	}

	return r.rounds[relay]
}

// ratios divides the result of srsx by that of a relay, round by round. It returns nil if the relay has a
// result that is not positive.
func (r comparison) ratios(relay string) (ratios []float64) {
	ours := r.results(relaySrsx)
	theirs := r.results(relay)

	for i := range min(len(ours), len(theirs)) {
		if theirs[i] <= 0 {
			return nil
		}
		ratios = append(ratios, ours[i]/theirs[i])
	}

	return ratios
}

func formatRatio(ratio float64) string { return fmt.Sprintf("%.2f", ratio) }

// spreadOf returns the range in brackets, or "" if all rounds read the same.
func spreadOf(values []float64, format func(float64) string) string {
	lowest := format(slices.Min(values))
	highest := format(slices.Max(values))
	if lowest == highest {
		return ""
	}

	return " (" + lowest + " to " + highest + ")"
}

// quotedRows groups the quoted rows by their load. The loads are sorted, so that similar ones stand together.
func (r *report) quotedRows() (loads []string, rows map[string][]comparison) {
	rows = make(map[string][]comparison)
	for _, c := range r.tables {
		for _, row := range c.rows {
			load := row.quote.load
			if load == "" {
				continue
			}

			if rows[load] == nil {
				loads = append(loads, load)
			}
			rows[load] = append(rows[load], row)
		}
	}

	slices.Sort(loads)
	return loads, rows
}

const realProgramsLoad = "RTMP and HTTP-FLV at a proxy, between ffmpeg and SRS"

// headlines returns the README's rows: four usual loads, and the worst of the others. Each is the row of
// performance.md with the highest ratio for that load.
func (r *report) headlines() (lines [][]string) {
	usual := []string{realProgramsLoad, "HLS at a proxy", "RTMP and HTTP-FLV at an edge", "WebRTC at an edge"}
	loads, rows := r.quotedRows()

	var worst [][]string
	worstRatio := 0.0
	for _, load := range loads {
		shown := (&relayTable{rows: rows[load]}).only(r.shown)
		ratio, what, relay := highestRatio(shown.rows)
		line := []string{load, what, "**" + formatRatio(ratio) + "** of " + relay + "'s"}

		if slices.Contains(usual, load) {
			lines = append(lines, line)
		} else if ratio > worstRatio {
			worstRatio = ratio
			worst = [][]string{line}
		}
	}

	return append(lines, worst...)
}

// highestRatio compares srsx with the best of the other relays, in the row where that is worst for srsx.
func highestRatio(rows []comparison) (highest float64, what, beside string) {
	for _, row := range rows {
		for _, relay := range row.quote.beside {
			if ratios := row.ratios(relay); len(ratios) > 0 && middle(ratios) > highest {
				highest = middle(ratios)
				what = row.what
				beside = relay
			}
		}
	}

	return highest, what, beside
}

// capacities returns the rows of scale.md, from the highest median of each load. That page states the constants.
func (r *report) capacities() (lines [][]string) {
	const (
		sessionRate  = 2e6 / 8 / 1e9 // GB/s
		usableShare  = 0.8           // of a core
		hostSessions = 10_000
	)

	loads, rows := r.quotedRows()
	for _, load := range loads {
		cost := 0.0
		for _, row := range rows[load] {
			if row.unit == unitPerGigabyte {
				cost = max(cost, row.by[relaySrsx])
			}
		}
		if cost == 0 {
			continue
		}

		sessions := 10 * math.Floor(usableShare/(cost*sessionRate)/10)
		lines = append(lines, []string{
			load, short(cost), fmt.Sprintf("%.0f", sessions), fmt.Sprintf("%.0f", math.Ceil(hostSessions/sessions)),
		})
	}

	return lines
}

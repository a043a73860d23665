package chaos

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"time"
)

// Report is what a [Run] found.
type Report struct {
	Nemesis    string
	Operations int // client operations checked
	Violations []string
	FramesLost int // by all players, including those on harmed peers
	LongestGap time.Duration
	Wait       time.Duration // longest wait for a new stream
	Recovery   time.Duration // from the end of the fault until the cluster converges and media flows
}

var errNoTable = errors.New("page has no markers for the table")

// writeTable replaces the named table in a page of the documentation.
func writeTable(page, name, table string) error {
	begins := "<!-- " + name + " -->\n"
	ends := "<!-- /" + name + " -->\n"
	text, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	head, rest, begun := strings.Cut(string(text), begins)
	_, tail, ended := strings.Cut(rest, ends)
	if !begun || !ended {
		return fmt.Errorf("write %s: %w", page, errNoTable)
	}
	return os.WriteFile(page, []byte(head+begins+table+ends+tail), 0o600)
}

// tableOf formats one row per nemesis, in report order. It merges repeated runs.
func tableOf(reports []Report) string {
	var names []string
	sums := make(map[string]Report)
	runs := make(map[string]int)
	for _, r := range reports {
		if runs[r.Nemesis] == 0 {
			names = append(names, r.Nemesis)
		}
		runs[r.Nemesis]++
		sum := sums[r.Nemesis]
		sum.Operations += r.Operations
		sum.Violations = append(sum.Violations, r.Violations...)
		sum.FramesLost += r.FramesLost
		sum.LongestGap = max(sum.LongestGap, r.LongestGap)
		sum.Wait = max(sum.Wait, r.Wait)
		sum.Recovery = max(sum.Recovery, r.Recovery)
		sums[r.Nemesis] = sum
	}
	var b strings.Builder
	b.WriteString("| nemesis | runs | operations checked | violations | frames lost | longest gap | new streams wait | recovery time |\n" +
		"|---|---|---|---|---|---|---|---|\n")
	for _, name := range names {
		sum := sums[name]
		_, _ = fmt.Fprintf(&b, "| %s | %d | %d | %d | %d | %.1f s | %.1f s | %.1f s |\n", name, runs[name],
			sum.Operations, len(sum.Violations), sum.FramesLost, sum.LongestGap.Seconds(), sum.Wait.Seconds(), sum.Recovery.Seconds())
	}
	return b.String()
}

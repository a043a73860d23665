package chaos

import (
	"fmt"
	"os"
	"path/filepath"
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

// writeTable saves a table as NAME.md in dir, which it creates if necessary.
func writeTable(dir, name, table string) error {
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, name+".md"), []byte(table), 0o600)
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

//go:build full

package bench

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/realorigin"
	"srsx/test/kit/waittest"
)

// machine describes the date, hardware, versions and load of a finished run. before is the
// load average at its start.
func machine(tb testing.TB, before string) string {
	tb.Helper()

	return fmt.Sprintf("%s, %d processors (%s), %s, %s, %s, %s; load average %s before, %s after.",
		time.Now().UTC().Format(time.DateOnly), runtime.NumCPU(), firstMatch("/proc/cpuinfo", "model name"), firstLine("uname", "-sr"), runtime.Version(),
		originVersions(tb), firstLine("/usr/sbin/haproxy", "-v"), before, loadAverage())
}

// requireIdle fails unless the machine gets idle. It waits, because the compiler has just run.
func requireIdle(tb testing.TB) {
	tb.Helper()

	limit := float64(runtime.NumCPU()) / 2
	waittest.Within(tb, 5*time.Minute, fmt.Sprintf("an idle machine, with a load average below %v", limit), func() bool {
		load, _ := strconv.ParseFloat(loadAverage(), 64) // 0 if the system does not tell
		return load < limit
	})
}

// originVersions names the real origins of this machine.
func originVersions(tb testing.TB) string {
	tb.Helper()

	var versions []string
	programs, _ := realorigin.Find(tb)
	for _, p := range programs {
		switch p.Kind {
		case realorigin.Nginx:
			versions = append(versions, strings.TrimPrefix(firstLine(p.Path, "-v"), "nginx version: "))
		case realorigin.SRS, realorigin.MediaMTX: // a packaged MediaMTX does not know its version
			versions = append(versions, p.Name)
		}
	}

	return strings.Join(versions, ", ")
}

// loadAverage returns the one-minute load average.
func loadAverage() string {
	text, err := os.ReadFile("/proc/loadavg")
	if err != nil {
		return "unknown"
	}
	last, _, _ := strings.Cut(string(text), " ")
	return last
}

// firstLine returns the first line that a program prints.
func firstLine(name string, args ...string) string {
	out, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		return name + " absent"
	}
	line, _, _ := strings.Cut(string(out), "\n")
	line, _, _ = strings.Cut(line, " - ") // drop the URL
	return line
}

// firstMatch returns the value of the first "name: value" line of a file.
func firstMatch(file, name string) string {
	text, err := os.ReadFile(file)
	if err != nil {
		return "unknown"
	}
	for line := range strings.Lines(string(text)) {
		if key, value, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(key) == name {
			return strings.TrimSpace(value)
		}
	}
	return "unknown"
}

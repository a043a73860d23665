package bench

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"time"
)

// machine describes the date, hardware, versions and load of a finished run. before is the
// load average at its start.
func machine(before string) string {
	return fmt.Sprintf("%s, %d processors (%s), %s, %s, %s, %s; load average %s before, %s after.",
		time.Now().UTC().Format(time.DateOnly), runtime.NumCPU(), firstMatch("/proc/cpuinfo", "model name"), firstLine("uname", "-sr"), runtime.Version(),
		strings.TrimPrefix(firstLine("/usr/sbin/nginx", "-v"), "nginx version: "), firstLine("/usr/sbin/haproxy", "-v"), before, loadAverage())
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

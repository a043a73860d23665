//go:build full

package bench

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

// withChildren returns the IDs of a process and its children, such as nginx workers.
func withChildren(tb testing.TB, pid int) []string {
	tb.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%[1]d/task/%[1]d/children", pid))
	if err != nil {
		tb.Fatal(err)
	}
	return append(strings.Fields(string(text)), strconv.Itoa(pid))
}

// cpuTime returns the CPU time of a process and its children, to the nanosecond. One flow
// uses less than a tick of [coarseCPUTime] per second.
func cpuTime(tb testing.TB, pid int) (sum time.Duration) {
	tb.Helper()
	for _, one := range withChildren(tb, pid) {
		tasks, err := filepath.Glob("/proc/" + one + "/task/*/schedstat")
		if err != nil || len(tasks) == 0 {
			tb.Fatalf("no tasks of process %s: %v", one, err)
		}
		for _, task := range tasks {
			text, err := os.ReadFile(task)
			if errors.Is(err, fs.ErrNotExist) {
				continue // a thread that has just ended
			}
			if err != nil {
				tb.Fatal(err)
			}
			on, _, _ := strings.Cut(string(text), " ")
			ns, err := strconv.ParseInt(on, 10, 64)
			if err != nil {
				tb.Fatal(err)
			}
			sum += time.Duration(ns)
		}
	}
	return sum
}

// anonMemory returns the anonymous memory (PSS) of a process and its children, in bytes.
func anonMemory(tb testing.TB, pid int) (sum float64) {
	tb.Helper()
	for _, one := range withChildren(tb, pid) {
		text, err := os.ReadFile("/proc/" + one + "/smaps_rollup")
		if err != nil {
			tb.Fatal(err)
		}
		_, rest, _ := strings.Cut(string(text), "Pss_Anon:")
		kb, err := strconv.ParseFloat(strings.Fields(rest)[0], 64)
		if err != nil {
			tb.Fatal(err)
		}
		sum += kb * 1024
	}
	return sum
}

// settledMemory returns anonMemory once it has stopped shrinking.
func settledMemory(tb testing.TB, pid int) float64 {
	tb.Helper()
	const poll, tolerance = 500 * time.Millisecond, 100e3
	for before := anonMemory(tb, pid); ; {
		time.Sleep(poll)
		now := anonMemory(tb, pid)
		if before-now < tolerance {
			return now
		}
		before = now
	}
}

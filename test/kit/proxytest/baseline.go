package proxytest

import (
	"os"
	"runtime"
	"runtime/pprof"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/waittest"
)

// Baseline is the resource usage of the process.
type Baseline struct {
	Goroutines, Descriptors int
	Heap                    uint64 // bytes in use after a collection
}

// heapSlack allows for pools and caches.
const heapSlack = 4 << 20 // bytes

// Measure collects garbage and returns the usage. Call it after the test's set-up.
func Measure(tb testing.TB) Baseline {
	tb.Helper()
	// A server that has just been started may not have made its own goroutines yet. A process under
	// steady load never rests, so the wait is short.
	waittest.Poll(time.Second, othersAreBlocked)
	return usage(tb)
}

// othersAreBlocked reports whether the caller is the only goroutine that can run.
func othersAreBlocked() bool {
	const withStates = 2
	var stacks strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&stacks, withStates) // a Builder never fails
	return !strings.Contains(stacks.String(), " [runnable")
}

func usage(tb testing.TB) Baseline {
	tb.Helper()
	runtime.GC()
	files, err := os.ReadDir("/proc/self/fd")
	if err != nil && runtime.GOOS == "linux" { // elsewhere descriptors are not counted
		tb.Fatal(err)
	}
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	return Baseline{Goroutines: runtime.NumGoroutine(), Descriptors: len(files), Heap: memory.HeapAlloc}
}

// Require waits until the usage is back at the baseline.
func (b Baseline) Require(tb testing.TB) {
	tb.Helper()
	var now Baseline
	isBack := waittest.Poll(Timeout, func() bool {
		now = usage(tb)
		return now.Goroutines <= b.Goroutines && now.Descriptors <= b.Descriptors && now.Heap <= b.Heap+heapSlack
	})
	if isBack {
		return
	}
	stacks := make([]byte, 64<<10)
	tb.Errorf("usage is %+v; baseline %+v\n%s", now, b, stacks[:runtime.Stack(stacks, true)])
}

package proxytest

import (
	"os"
	"runtime"
	"testing"

	"srsx/test/waittest"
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
		now = Measure(tb)
		return now.Goroutines <= b.Goroutines && now.Descriptors <= b.Descriptors && now.Heap <= b.Heap+heapSlack
	})
	if isBack {
		return
	}
	stacks := make([]byte, 64<<10)
	tb.Errorf("usage is %+v; baseline %+v\n%s", now, b, stacks[:runtime.Stack(stacks, true)])
}

package proxytest

import (
	"runtime"
	"testing"
)

// AllocatesAtMost fails the test if the process allocates more than limit bytes while do runs. The
// test must not be parallel.
func AllocatesAtMost(tb testing.TB, limit int64, do func()) {
	tb.Helper()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	do()
	runtime.ReadMemStats(&after)
	checkBytes(tb, "allocated", int64(after.TotalAlloc-before.TotalAlloc), limit)
}

// RetainsAtMost fails the test if the heap has grown by more than limit bytes after fill, while
// holder is still in use. The test must not be parallel.
func RetainsAtMost(tb testing.TB, limit int64, holder any, fill func()) {
	tb.Helper()
	before := usage(tb).Heap
	fill()
	after := usage(tb).Heap
	runtime.KeepAlive(holder)
	checkBytes(tb, "retained", int64(after)-int64(before), limit)
}

func checkBytes(tb testing.TB, verb string, got, limit int64) {
	tb.Helper()
	tb.Logf("%s %d KB", verb, got>>10)
	if got > limit {
		tb.Errorf("%s more than %d KB", verb, limit>>10)
	}
}

// AllocatesInProportion fails the test if do allocates more than 4 MB, and 200 bytes for each byte of its input.
// That includes garbage: a list that grows by a string for every two bytes already takes 50. The test must not be parallel.
func AllocatesInProportion(tb testing.TB, input int, do func()) {
	tb.Helper()
	AllocatesAtMost(tb, 4<<20+200*int64(input), do)
}

// IsSmallMultiple fails the test if a result has more than 4 KB, and factor bytes for each byte of its input.
func IsSmallMultiple(tb testing.TB, result, factor, input int) {
	tb.Helper()

	if result > 4<<10+factor*input {
		tb.Errorf("%d bytes became %d; want at most %d times as many", input, result, factor)
	}
}

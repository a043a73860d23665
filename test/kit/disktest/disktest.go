// Package disktest gives tests a directory in which fsync costs nothing.
package disktest

import (
	"os"
	"testing"
)

// MemoryDir is like tb.TempDir, but the directory is on tmpfs if possible.
func MemoryDir(tb testing.TB) string {
	tb.Helper()
	const memory = "/dev/shm"
	if _, err := os.Stat(memory); err != nil {
		return tb.TempDir()
	}
	dir, err := os.MkdirTemp(memory, "srsx-store-*") //nolint:usetesting // tb.TempDir is on disk
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			tb.Error(err)
		}
	})
	return dir
}

//go:build !linux

package cache

import "os"

// newFile returns an unlinked file in dir, or in the temporary directory.
func newFile(dir string, _ int64) (*os.File, error) { return newTemporary(dir) }

//go:build !linux

package store

import "os"

// newFile returns an unlinked file in dir, or in the temporary directory.
func newFile(dir string, _ int64) (*os.File, error) { return newTemporary(dir) }

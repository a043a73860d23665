package cache

import (
	"fmt"
	"os"
)

// newTemporary creates a file in dir and unlinks it.
func newTemporary(dir string) (*os.File, error) {
	file, err := os.CreateTemp(dir, "srsx-cache-*")
	if err != nil {
		return nil, fmt.Errorf("get a file for the cache: %w", err)
	}

	err = os.Remove(file.Name())
	if err != nil {
		_ = file.Close()
		return nil, fmt.Errorf("get a file for the cache: %w", err)
	}
	return file, nil
}
